import { GATEWAY_HOST_KEY, GATEWAY_STATE_FOLDER } from '@muster/clouds/cloud/gateway-setup.ts'

/** Folders and files on the state volume, besides `GATEWAY_CREDENTIALS_FOLDER`. */
export const ON_VOLUME = {
  agent: `${GATEWAY_STATE_FOLDER}/agent`,
  coordinator: `${GATEWAY_STATE_FOLDER}/coordinator`,
  hostKey: GATEWAY_HOST_KEY,
  /** The statements with which each former host key names the next. */
  successions: `${GATEWAY_HOST_KEY}.successions`,
  authorizedKeys: `${GATEWAY_STATE_FOLDER}/ssh/authorized_keys`,
  /** A `CredentialUse`. It is written after the credential's files. */
  credentialUse: `${GATEWAY_STATE_FOLDER}/credential.json`,
  /** Exists while the cloud credential is one that a removed device could read. */
  exposedCredential: `${GATEWAY_STATE_FOLDER}/credential.exposed`,
  /** The ID of the removal of a device for which the keys were last replaced. */
  removal: `${GATEWAY_STATE_FOLDER}/removal`,
  version: `${GATEWAY_STATE_FOLDER}/version`,
} as const

/** The `GatewaySetup` that this instance runs. It is absent while an installation is incomplete. */
export const INSTALLED_SETUP = '/etc/muster/gateway.json'
/** The last complete `GatewaySetup`, to which a failed upgrade returns. */
export const WORKING_SETUP = '/etc/muster/gateway-working.json'

/** A file in the agent's state folder that it keeps touching while a reboot would disturb no machine. */
export const IDLE_FILE = 'idle'

/** A file in the agent's state folder that exists while its cloud credential is about to expire. */
export const EXPIRING_FILE = 'credential-expiring'
