import manifest from '../../package.json' with { type: 'json' }

/** Program name and version as reported to members and the coordinator. At most 24 bytes. */
export const PROGRAM = `cloud-agent ${manifest.version}`.slice(0, 24)

/** Version of this agent, from its package manifest. */
export const VERSION: string = manifest.version
