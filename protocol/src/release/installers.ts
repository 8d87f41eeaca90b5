/** The install scripts that a coordinator serves at `/install/NAME.sh`, and the program that each installs. */
export const INSTALLERS = { cli: 'muster', agent: 'muster-agent', 'cloud-agent': 'muster-cloud-agent' } as const

/** The name of an install script. */
export type Installer = keyof typeof INSTALLERS

/** Files of a release that suit every platform. The install scripts find them by name alone. */
export const PORTABLE_FILES = {
  npmPackage: 'muster-cli.tgz',
  cloudAgentUnit: 'muster-cloud-agent.service',
  cloudAgentConfig: 'cloud-agent.conf',
} as const

/** The shell command that installs a program from a coordinator. Only the agents need root. */
export function installCommand(origin: string, installer: Installer): string {
  return `curl -fsSL ${origin}/install/${installer}.sh | ${installer === 'cli' ? 'sh' : 'sudo sh'}`
}
