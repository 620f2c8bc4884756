"""The search for the user's functions that a model can reach."""

from foundation_lab.simulation.checks.user_code import UserCode


def test_only_the_ends_of_a_long_collection_are_searched():
    functions = [lambda: None for _ in range(65)]
    assert set(functions) - set(UserCode(functions, "tests").functions) == {functions[32]}


def test_inherited_method_is_found_through_an_object_in_a_dict():
    class Base:
        def visit(self):
            pass

    class Shop(Base):
        pass

    assert UserCode({"shop": Shop()}, "tests").functions == [Base.visit]
