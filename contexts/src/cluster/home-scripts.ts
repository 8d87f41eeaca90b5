import { HOME, HOME_PROBLEM_FILE, HOME_SERVER_FILE } from '../resources/cluster-setup.ts'

/** Where accounts that exist on one machine only have their homes. SELinux labels it like /home. */
export const LOCAL_HOMES = '/var/home'
/** Exists once `MOVE_HOMES` has finished. */
export const MOVED_MARKER = `${LOCAL_HOMES}/.moved`

/**
 * Saves the homes that the mount is about to hide, such as that of the image's default user with its authorized keys.
 * The originals stay under the mount.
 *
 * Arguments: the shared folder if this machine serves it, or else an empty string; then the cluster's users.
 */
export const MOVE_HOMES = `set -eu
shared=$1; shift
copy() {
  [ -e "$1" ] && [ ! -e "$2" ] || return 0
  mkdir -p "\${2%/*}"; rm -rf "$2.copying"; cp -a "$1" "$2.copying"; mv "$2.copying" "$2"
}
mkdir -p ${LOCAL_HOMES}
printf '%s\\n' "$(cat /etc/passwd)" | while IFS=: read -r name _ _ _ _ home _; do
  case $home in ${HOME}/?*) rest=\${home#${HOME}/} ;; *) continue ;; esac
  case " $* " in *" $name "*) [ -z "$shared" ] || copy "$home" "$shared/$rest"; continue ;; esac
  copy "$home" "${LOCAL_HOMES}/$rest"
  # usermod refuses while the user is logged in.
  usermod --home "${LOCAL_HOMES}/$rest" "$name" || sed -i "/^$name:/s|:${HOME}/|:${LOCAL_HOMES}/|" /etc/passwd
done
touch ${MOVED_MARKER}
`

/**
 * Waits until the home is there. It never touches a mounted home, because that blocks while the server is away.
 *
 * Environment: `OPTIONS` of the NFS mount, empty if something else mounts it; `SOURCE`, empty if the agent provides the
 * server's address; `INTERFACE` through which the server must be reached, if any.
 */
export const MOUNT_HOME = `#!/bin/sh
# Written by muster-agent: waits until the cluster's shared ${HOME} is mounted.
read_mounts() {
  mounted= type=
  while read -r device point kind _; do
    if [ "$point" = ${HOME} ]; then mounted=$device type=$kind; fi
  done </proc/self/mounts
}
verify() {
  [ -n "$type" ] || { echo "nothing is mounted there"; return 1; }
  # A container's folder from its host has the type of the host's disk.
  if [ -e /run/systemd/container ]; then return 0; fi
  case $type in ext[234] | xfs | btrfs | zfs | tmpfs) echo "it is a local $type filesystem, not a shared one"; return 1 ;; esac
}
mount_nfs() {
  if [ -n "$INTERFACE" ] && [ ! -e "/sys/class/net/$INTERFACE" ]; then echo "the cluster's network is not up"; return 1; fi
  source=$SOURCE
  if [ -z "$source" ]; then
    [ -s ${HOME_SERVER_FILE} ] || { echo "its server has not joined"; return 1; }
    source=$(cat ${HOME_SERVER_FILE}):/
  fi
  if [ "$mounted" = "$source" ]; then return 0; fi
  timeout --kill-after=5 30 mount -t nfs -o "$OPTIONS,retry=0" "$source" ${HOME} && return 0
  case $? in 124 | 137) echo "$source does not respond" ;; esac
  return 1
}
attempt() {
  read_mounts
  if [ -z "$OPTIONS" ]; then verify; else mount_nfs; fi
}
last=
until problem=$(attempt 2>&1); do
  if [ "$problem" != "$last" ]; then echo "cannot use ${HOME}: $problem"; echo "$problem" >${HOME_PROBLEM_FILE}; fi
  last=$problem
  sleep 1
done
rm -f ${HOME_PROBLEM_FILE}
`
