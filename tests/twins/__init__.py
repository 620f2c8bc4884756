"""One random system, written in many ways, must give the same answers. Start with `test_twins`."""
