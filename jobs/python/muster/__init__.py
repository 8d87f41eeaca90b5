"""The half of `muster run` that runs on the cluster. It needs Python 3.6, and only the standard library."""
