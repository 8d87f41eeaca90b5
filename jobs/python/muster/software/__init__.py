"""A job's software, in three places.

STORE/.resolved/KEY     the exact packages, which the first job resolves and all workers install
CACHE/software/env-KEY  the installed dependencies, which runs share
RUN/software/python     what belongs to one run: the project's own packages, and whatever it installs with pip
"""
