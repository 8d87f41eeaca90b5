/** A shell command that runs sshd with its own /run, so that the folder that it requires is not created on the host. */
export const PRIVATE_SSHD = `unshare --mount sh -c 'mount -nt tmpfs none /run && mkdir /run/sshd && exec "$0" "$@"' /usr/sbin/sshd`
