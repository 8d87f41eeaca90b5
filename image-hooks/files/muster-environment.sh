# shellcheck shell=sh disable=SC1091
# Muster: exports the variables set by this machine's context ("environment" in its [cernvm] section).
if [ -r /etc/cernvm/environment.conf ]; then
  # Preserve the caller's "set -a" state.
  case $- in
    *a*) . /etc/cernvm/environment.conf ;;
    *)
      set -a
      . /etc/cernvm/environment.conf
      set +a
      ;;
  esac
fi
