"""The functions of higher layers that lower ones need. The root of the package provides them."""
