import { GatewaySetup } from '@muster/clouds/cloud/gateway-setup.ts'
import { storedFormat } from '@muster/protocol/stored/stored-format.ts'

/** The setup that is installed on a gateway, and the last one that has worked. */
export const SETUP_FORMAT = storedFormat('gateway/setup', GatewaySetup, {
  recovery: 'Move it out of the folder on the gateway, and run "muster up" again.',
})
