"""How public names are loaded, and what a user is told about one that does not exist.

`lazy_names` loads names on first use, `former_modules` keeps moved modules importable, and `light`
explains a missing dependency. `keywords` and `suggestions` do the like for arguments.
"""
