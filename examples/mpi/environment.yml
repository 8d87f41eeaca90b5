name: pi
channels:
  - conda-forge
dependencies:
  - openmpi
