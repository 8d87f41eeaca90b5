"""What runs inside a job: set up, run the command, and record its end."""
