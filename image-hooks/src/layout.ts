/** All paths that the agent uses on a machine. */
export const PATHS = {
  /** Directory owned exclusively by Muster. */
  home: '/usr/lib/muster',
  /** The executable that the image was built with; self-update leaves it alone. */
  agent: '/usr/lib/muster/muster-agent',
  /** Manifest of the install, for `verify` and `uninstall`. */
  manifest: '/usr/lib/muster/manifest.json',
  /** Launcher that runs the version selected by self-update, or else the one in the image. */
  launcher: '/usr/bin/muster-agent',
  unit: '/usr/lib/systemd/system/muster-agent.service',
  consoleUnit: '/usr/lib/systemd/system/muster-console.service',
  /** Shows boot status on the consoles until the agent starts. */
  startingUnit: '/usr/lib/systemd/system/muster-starting.service',
  starting: '/usr/lib/muster/starting.sh',
  preset: '/usr/lib/systemd/system-preset/50-muster.preset',
  tmpfiles: '/usr/lib/tmpfiles.d/muster.conf',
  cloudInitTmpfiles: '/usr/lib/tmpfiles.d/muster-cloud-init.conf',
  /** Directory of links to enabled units. */
  enabledUnits: '/etc/systemd/system/multi-user.target.wants',
  /** Link to the issue file, which getty shows above each login prompt. */
  issueLink: '/etc/issue.d/50-muster.issue',
  /** Written by the agent while it runs; holds the PIN. */
  issue: '/run/muster/muster.issue',
  config: '/etc/muster/agent.conf',
  releaseKeys: '/etc/muster/release.keys',
  /** Cluster join settings, including a token. Written by whoever creates the machine. */
  join: '/etc/muster/join.conf',
  cloudConfig: '/etc/cloud/cloud.cfg.d/50_muster.cfg',
  /** Folder from which cloud-init loads part handlers; `cloud-init clean` empties it. */
  partHandlers: '/var/lib/cloud/handlers',
  partHandler: '/var/lib/cloud/handlers/muster_part_handler.py',
  /** Copy of the part handler that tmpfiles restores from. */
  keptPartHandler: '/usr/share/muster/cloud-init/muster_part_handler.py',
  profile: '/etc/profile.d/muster-environment.sh',
  selinuxContexts: '/usr/share/muster/selinux/muster.fc',
  /** Aliases for bash that legacy contexts and their tools expect. */
  shellNames: ['/bin/sh.before', '/bin/sh.after'],
  /** The agent's persistent state: its key, journal and downloaded versions. */
  state: '/var/lib/muster',
  versions: '/var/lib/muster/versions',
  machineId: '/etc/machine-id',
} as const

/** Virtual terminal for the full-screen console, outside the range used by login prompts. */
export const FULL_SCREEN_TERMINAL = '/dev/tty8'

/** Mode of the state directory: it holds keys. */
export const STATE_MODE = 0o700
