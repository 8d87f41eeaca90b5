/** Working folder of the bootstrap on the machine. It is removed once the agent is installed. */
export const WORK_FOLDER = '/var/lib/muster-bootstrap'
export const PROGRAM_FILE = `${WORK_FOLDER}/bootstrap.sh`
export const UNIT_NAME = 'muster-bootstrap.service'
export const UNIT_FILE = `/etc/systemd/system/${UNIT_NAME}`
/**
 * Drop-in that starts the unit at every boot. It is a file because cloud-init cannot write symlinks, so only the first
 * start depends on a command.
 */
export const DROP_IN_FILE = '/etc/systemd/system/multi-user.target.d/muster-bootstrap.conf'

/** The systemd unit. Its type is `simple` so that the boot does not block while the unit waits for the network. */
export const UNIT_TEXT = `[Unit]
Description=Install the Muster agent
Wants=network-online.target
After=network-online.target
ConditionPathExists=${PROGRAM_FILE}

[Service]
Type=simple
ExecStart=/bin/sh ${PROGRAM_FILE}
EnvironmentFile=-/etc/environment
Restart=on-failure
RestartSec=60
RestartPreventExitStatus=78
StandardOutput=journal+console
`

/** Content of the drop-in that starts the unit at every boot. */
export const DROP_IN_TEXT = `[Unit]
Wants=${UNIT_NAME}
`

/** Returns the parent folder of a path. */
export function folderOf(path: string): string {
  return path.slice(0, path.lastIndexOf('/'))
}

/** The transient unit that keeps a new machine's ssh port silent until it is stopped. */
export const SSH_DELAY_UNIT = 'muster-ssh-delay'

/** Names the launch whose join settings were written, so that a reboot does not undo later changes to them. */
export const LAUNCH_FILE = '/etc/muster/launch'

/** The script that installs a role's packages before the first apply. It is locked while it runs. */
export const PREINSTALL_FILE = '/run/muster-preinstall.sh'
