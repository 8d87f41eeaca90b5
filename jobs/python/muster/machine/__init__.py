"""What takes the place of a batch system on a plain machine. The README explains the design."""
