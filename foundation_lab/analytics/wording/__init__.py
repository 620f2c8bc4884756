"""The headlines and cautions of analyses, written from their typed findings.

Nothing here computes or decides, and nothing reads these sentences back. Each analysis has a
module; `phrases` has what they share. `foundation_lab.presentation` lays the result out.
"""
