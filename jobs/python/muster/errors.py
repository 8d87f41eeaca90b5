"""Expected failures."""

# The exit code of a job whose software or data could not be set up.
SETUP_FAILED = 125


class Failure(Exception):
    """A failure whose message is meant for the user."""


class UnreadableData(Failure):
    """A stored file is damaged, or comes from a later version of Muster."""


class ProgramFailure(Failure):
    """Another program has failed. `code` is its exit code as a shell reports it, and `hint` the next step, if known."""

    def __init__(self, output: str, code: int = 1, hint: str = "") -> None:
        super().__init__(output.strip())
        self.output = output
        self.code = code
        self.hint = hint
