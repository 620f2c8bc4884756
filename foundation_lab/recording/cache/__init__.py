"""What is `remembered` of the analyses of whole runs, within a budget of estimated `sizes`."""
