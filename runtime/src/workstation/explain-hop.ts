import { join } from 'node:path'
import { BASTION_USER } from '@muster/protocol/wire/clusters/bastion.ts'
import { readIfPresent } from '../files/read-file.ts'
import { hasEarlierSettings, isInvited, sshFilesOf } from './ssh-config.ts'
import { crowdedAddressHint, parseSshFailure } from './ssh-failure.ts'

/** Why a login has failed. */
export interface HopFailure {
  readonly message: string
  readonly hint: string
  /** Whether a later attempt can succeed without the user's help. */
  readonly isPassing: boolean
  /** Set if the gateway has refused the user's key. */
  readonly isKeyRefused?: boolean
}

/** How the gateway's forced command starts its messages. */
const FROM_GATEWAY = 'muster-bastion: '
const MOVE_INCLUDE =
  "Move Muster's Include line to the top of ~/.ssh/config: the settings above it override the cluster's. "
/** An invited user can neither see nor repair the cluster. */
export const INVITED_HINT =
  'Check your network, and that your key is unlocked (ssh-add). Then ask the cluster\'s owner: after "muster down" and "muster up", you may need a new invitation.'
const INVITED_GATEWAY_HINT =
  'If your network works, the gateway may be down, and then sends no alert: tell the cluster\'s owner, who can repair it with "muster up". If its address has changed, you need a new invitation.'

/** Options of ssh for a login that depends on nothing else, and shows the errors of every hop. */
export const PROBE_OPTIONS = [
  '-T',
  '-a',
  '-x',
  '-oBatchMode=yes',
  '-oControlPath=none',
  '-oRemoteCommand=none',
  '-oClearAllForwardings=yes',
  '-oPermitLocalCommand=no',
  '-oLogLevel=INFO',
]

/** Whether `ssh HOST` goes through a gateway. @param home - the user's home folder */
export async function hasGateway(home: string, host: string): Promise<boolean> {
  return (await readIfPresent(sshFilesOf(join(home, '.ssh', 'config'), host).hosts)).includes(BASTION_USER)
}

/** Explains the errors of `ssh HOST`. Undefined if the connection to the head has just broken. @param home - the user's home folder */
export async function explainHop(home: string, host: string, errors: string): Promise<HopFailure | undefined> {
  const config = join(home, '.ssh', 'config')
  const { hopsBefore, reason } = parseSshFailure(errors)
  const isDenied = /Permission denied \(|authentication failures|System is booting up/.test(errors)
  const isImpostor = errors.includes('Host key verification failed')
  const isPassing = !isDenied && !isImpostor
  const first = !isPassing && (await hasEarlierSettings(config)) ? MOVE_INCLUDE : ''
  const isDirect = !(await hasGateway(home, host))
  const invited = await isInvited(home, host)
  const failure = (message: string, hint: string, invitedHint = INVITED_HINT) => ({
    message,
    hint: first + (invited ? invitedHint : hint),
    isPassing,
  })
  if (reason.startsWith(FROM_GATEWAY)) {
    const hint = `If this lasts, the cluster's owner can see why with "muster status".`
    return { message: `The gateway of ${host} says: ${reason.slice(FROM_GATEWAY.length)}`, hint, isPassing }
  }
  if (hopsBefore === 0 || errors.includes('System is booting up')) {
    if (isPassing) return invited && isDirect ? failure(`Cannot reach ${host}: ${reason}`, '') : undefined
    return failure(
      `The head of ${host} ${isImpostor ? "does not show the cluster's host key" : 'refuses your login'}`,
      `A new head needs a minute: see "muster status ${host}". A key with a passphrase may need ssh-add.`,
    )
  }
  if (hopsBefore > 1 || isDirect) {
    return failure(
      `The jump host or proxy in front of ${host} has failed: ${reason}`,
      'Check ProxyJump or ProxyCommand in ~/.ssh/config, and that you can log in to that host.',
    )
  }
  if (isDenied) {
    const hint = `${first}A key with a passphrase may need ssh-add. The cluster's owner can check that you are still a user with: muster cluster user list ${host}`
    return { message: `The gateway of ${host} does not accept your key`, hint, isPassing, isKeyRefused: true }
  }
  if (isImpostor) {
    return failure(
      `The gateway of ${host} does not show its host key`,
      `If the cluster was created again, run: muster cluster ssh-config ${host}`,
    )
  }
  const unreachable = failure(
    `Cannot reach the gateway of ${host}: ${reason}`,
    'Check your network, and that --ssh-from includes your address. A private address may need a VPN or a ProxyJump. If the gateway is down, "muster up" repairs it.',
    INVITED_GATEWAY_HINT,
  )
  return { ...unreachable, hint: unreachable.hint + crowdedAddressHint(reason) }
}
