"""The requests that the CLI makes on the login node. Each can be repeated after a lost connection."""
