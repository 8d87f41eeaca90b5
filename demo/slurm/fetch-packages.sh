#!/bin/sh
# fetch-packages.sh FOLDER: unpacks this distribution's Slurm, and whatever else is missing for it, without root.
# apt knows the site's mirror, proxy and processor, and verifies the signatures. No package script runs.
# FOLDER appears only once it is complete. After a failure, the last line of output says what to do.
set -eu
export LC_ALL=C
target=$1

fail() {
  echo "$1"
  exit 1
}

command -v apt-get >/dev/null ||
  fail 'this system has no apt. Run the demo on Debian 12+ or Ubuntu 24.04+, or in a container of one.'

mkdir -p "${target%/*}"
exec 9>"$target.lock"
flock 9
[ ! -d "$target" ] || exit 0

# apt would accept a file from an earlier attempt by its size alone.
rm -rf "$target.work"
trap 'rm -rf "$target.work"' EXIT
mkdir "$target.work"
cd "$target.work"
mkdir -p lists/partial archives/partial tree

cat >apt.conf <<'END'
// The system's hooks would clean its own cache, or wake its daemons.
#clear APT::Update;
#clear APT::Install;
#clear AptCli::Hooks;
Dir::Cache::archives "archives";
Dir::Cache::pkgcache "pkgcache.bin";
Dir::Cache::srcpkgcache "";
Debug::NoLocking "true";
APT::Sandbox::User "root";
APT::Get::AllowUnauthenticated "false";
APT::Get::force-yes "false";
Acquire::AllowInsecureRepositories "false";
Acquire::Languages "none";
Acquire::Retries "1";
Acquire::http::Timeout "15";
END
with_own_state() { "$@" -c apt.conf -o "Dir::State::lists=$PWD/lists" -o "Dir::Cache=$PWD" -o "Dir::Log=$PWD"; }

# One broken third-party source must not stop the demo.
with_own_state apt-get -qq update || true
version=$(with_own_state apt-cache show --no-all-versions slurmd | sed -n 's/^Version: //p')
[ -n "$version" ] || fail 'apt reaches no mirror that has Slurm. Check your network and proxy, and start again.'
dpkg --compare-versions "$version" ge 22.05 ||
  fail "this system's Slurm ${version%%-*} is too old. Run the demo on Debian 12+ or Ubuntu 24.04+."

set -- slurmctld slurmd slurm-client slurm-wlm-basic-plugins munge libnss-wrapper
for name in python3 rsync; do
  [ -x "/usr/bin/$name" ] || set -- "$@" "$name"
done
if ! with_own_state apt-get -qq install --download-only --reinstall --no-install-recommends "$@" >log 2>&1; then
  ! grep -qE 'Hash Sum mismatch|unexpected size|unauthenticated' log ||
    fail 'a package was damaged or altered, and was not used. Check your mirror and proxy, and start again.'
  ! grep -q 'Failed to fetch' log || fail 'a package could not be downloaded. Check your network, and start again.'
  fail "apt failed ($(sed -n 's/^E: //p' log | head -n 1)). Fix that, and start again."
fi

for package in archives/*.deb; do
  dpkg-deb -x "$package" tree || fail 'its packages could not be unpacked. Free 200 MB of disk space, and start again.'
done
# update-alternatives would create these links.
for path in tree/usr/*bin/*-wlm; do
  [ ! -e "$path" ] || ln -sf "${path##*/}" "${path%-wlm}"
done
mv tree "$target"
