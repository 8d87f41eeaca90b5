name: Start Debian
description: >
  Starts a privileged Debian 12 container in which the tests can install packages and boot machines. Later steps run
  commands in it with "in-debian COMMAND". A job's own container would start before the runner could be prepared.

runs:
  using: composite
  steps:
    - uses: mamba-org/setup-micromamba@v2
      with:
        micromamba-binary-path: ${{ runner.temp }}/bin/micromamba
        init-shell: none
    - name: Start the container
      shell: bash
      run: |
        bash "$GITHUB_ACTION_PATH/start.sh"
        echo "$GITHUB_ACTION_PATH" >> "$GITHUB_PATH"
