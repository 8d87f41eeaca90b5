import { ApiError } from '@muster/protocol/api/api-error.ts'
import { CodedError } from '@muster/protocol/errors/coded-error.ts'

/** An error as a person reads it. */
export interface Explained {
  readonly title: string
  /** Undefined when the title says it all. */
  readonly detail: string | undefined
  /** What to do next. */
  readonly hint: string | undefined
  /** Problems of single fields. */
  readonly items: readonly string[]
}

/** Titles of errors that a person can do something about; others get a general one. */
const TITLES: Readonly<Record<string, string>> = {
  unreachable: 'The coordinator cannot be reached',
  unavailable: 'The coordinator is not ready',
  'bad-answer': 'Unexpected answer',
  'invalid-request': 'Some fields are not valid',
  'not-signed-in': 'You are signed out',
  'wrong-credentials': 'Wrong name or password',
  'wrong-password': 'Wrong password',
  'registration-closed': 'Registration is closed',
  'login-taken': 'This name is taken',
  'provider-unavailable': 'The identity provider does not answer',
  'provider-denied': 'The identity provider did not let you in',
  'foreign-reply': 'This sign-in was not begun here',
  'used-reply': 'This sign-in was used or has expired',
  'other-identity': 'You signed in there as somebody else',
  'identity-taken': 'It already signs in to another account',
  'last-identity': 'You could not sign in any more',
  'confirmation-needed': 'Confirm first that it is you',
  'name-taken': 'This name is taken',
  'not-found': 'Not found',
  'right-missing': 'You may not do this with it',
  'unknown-person': 'Nobody has this name',
  'group-name-taken': 'You have a group with this name',
  'invitation-unknown': 'This invitation is not valid',
  'precondition-failed': 'It was changed in the meantime',
  'cluster-name-taken': 'This name is taken',
  'invalid-cluster': 'The definition is contradictory',
  'no-such-place': 'The cluster has no such place',
  'no-free-place': 'All places are taken',
  'mesh-off': 'Clusters are switched off here',
  'not-deployed': 'The cluster was never deployed',
  'deployment-changed': 'It was changed in the meantime',
  'invalid-deployment': 'The plan does not fit the definition',
  'cloud-not-yours': 'A cloud is not yours',
  'cluster-deployed': 'The cluster still has machines',
  'cluster-ending': 'The machines of this cluster are being ended',
  'cloud-name-taken': 'This name is taken',
  'cloud-in-use': 'Clusters may have machines there',
  'unknown-cloud': 'This cloud is not known',
  'unknown-service': 'This service is not known',
  'count-refused': 'The definition does not allow this number',
  'machines-missing': 'The clouds cannot give all machines',
  'time-over': 'The time of this cluster is over',
  'unknown-context': 'A context is missing',
  'parameters-missing': 'A context has to be filled in',
  'no-such-machine': 'The cluster has no such machine any more',
  'machine-leaving': 'This machine is to be deleted',
  'machine-gone': 'This machine is gone',
  'not-created': 'This machine does not exist yet',
  'no-consoles': 'This cloud does not give consoles to programs',
  'console-empty': 'The console is empty',
  'cloud-silent': 'The cloud did not give the console',
  'agent-silent': 'The agent of this cloud does not answer',
  'no-agent': 'No cloud of this cluster has an agent yet',
  'secrets-sealed': 'The secrets of this cluster cannot be opened here',
  'context-in-use': 'This context is in use',
  'too-many': 'Limit reached',
  'too-large': 'Too large',
  'slow-down': 'Too many tries',
  'device-code-expired': 'This code is not known',
  'pin-unknown': 'No machine shows this PIN',
  'pin-wrong': 'Wrong PIN',
  'pin-format': 'This is not a whole PIN',
  declined: 'The machine declined',
  'machine-silent': 'The machine stopped responding',
  'agent-outdated': 'The agent of this machine is too old',
  'claim-ended': 'The pairing has ended',
  ended: 'The pairing has ended',
  refused: 'The machine refused',
  'unknown-client': 'This browser is not known yet',
  'unknown-machine': 'This machine does not accept this browser yet',
  'keyring-changed': 'It was changed in the meantime',
  protocol: 'The machine’s answer could not be read',
  forged: 'A message was changed in transit',
  'weak-passphrase': 'The passphrase is too weak',
  'wrong-passphrase': 'Wrong passphrase',
  damaged: 'The sealed text is damaged',
}

/** Words that fit a page better than those for a command line. */
const PAGE_HINTS: Readonly<Record<string, string>> = {
  unreachable: 'Check your network connection, then try again.',
  'slow-down': 'You can try again now.',
  'no-agent': 'Add a cloud, or start the agent of one that you have.',
  'cluster-deployed': 'End its machines first.',
  'unknown-cloud': 'Add it under Clouds, or choose another one.',
  'secrets-sealed': 'Let this browser in from the one where the cluster was deployed (Settings).',
  'agent-silent': 'See under Clouds when it was heard last.',
  'not-signed-in': 'Sign in again; what you typed stays on this page until you leave it.',
}

/** Details that differ on a page, or that the title makes needless there. */
const PAGE_DETAILS: ReadonlyMap<string, string | undefined> = new Map([
  ['unreachable', 'There was no answer.'],
  ['wrong-credentials', undefined],
  ['wrong-password', undefined],
])

/** Turns anything thrown into words: what happened, and what to do. Never shows a stack. */
export function explainError(error: unknown): Explained {
  if (error instanceof CodedError) {
    const code: string = error.code
    // The request was well-formed, and yet makes no sense: no field is named, and the detail says it all.
    if (code === 'invalid-request' && error instanceof ApiError && error.errors.length === 0) {
      return { title: 'This is not possible', detail: error.message, hint: error.hint, items: [] }
    }
    return {
      title: TITLES[code] ?? 'That did not work',
      detail: PAGE_DETAILS.has(code) ? PAGE_DETAILS.get(code) : error.message,
      hint: PAGE_HINTS[code] ?? error.hint,
      items: error instanceof ApiError ? error.errors.map((item) => describeItem(item.pointer, item.detail)) : [],
    }
  }
  const isStale = error instanceof TypeError && /import|module|fetch/i.test(error.message)
  return {
    title: 'That did not work',
    detail: isStale ? 'A part of this page could not be loaded.' : 'Something in this page failed unexpectedly.',
    hint: 'Load the page again. If it happens again, tell the operator of this coordinator what you did.',
    items: [],
  }
}

/** How long to wait before the next try, in whole seconds; 0 when the error asks for no pause. */
export function pauseSeconds(error: unknown): number {
  if (!(error instanceof ApiError)) return 0
  return Math.ceil((error.retryAfterMs ?? 0) / 1000)
}

function describeItem(pointer: string, detail: string): string {
  const field = pointer.replace(/^\//, '').replaceAll('/', ', ')
  return field === '' ? detail : `${field}: ${detail}`
}
