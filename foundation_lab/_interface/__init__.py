"""The loading of public names, and the errors for names that do not exist.

`lazy_names` loads names on first use, `former_modules` keeps moved modules importable, and `light`
explains a missing dependency. `keywords` keeps older keywords working, and `suggestions` finds the
name or keyword that a user probably meant.
"""
