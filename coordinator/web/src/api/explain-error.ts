import { ApiError } from '@muster/protocol/api/api-error.ts'
import { CodedError } from '@muster/protocol/errors/coded-error.ts'

/** An error prepared for display. */
export interface ExplainedError {
  readonly title: string
  /** Undefined if the title is sufficient. */
  readonly detail: string | undefined
  /** What to do next. */
  readonly hint: string | undefined
  /** Validation errors for individual fields. */
  readonly items: readonly string[]
}

/** Titles for errors that the user can act on. Other errors get a generic title. */
const TITLES: Readonly<Record<string, string>> = {
  unreachable: 'Cannot reach the coordinator',
  unavailable: 'The coordinator is not ready',
  'state-damaged': 'Stored data is damaged',
  'state-newer': 'Muster must be upgraded',
  'bad-response': 'Unexpected response',
  'invalid-request': 'Some fields are invalid',
  'not-signed-in': 'You are signed out',
  'wrong-credentials': 'Wrong username or password',
  'wrong-password': 'Wrong password',
  'registration-closed': 'Registration is closed',
  'login-taken': 'This username is taken',
  'provider-unavailable': 'The identity provider is not responding',
  'provider-denied': 'The identity provider denied access',
  'foreign-reply': 'This sign-in was not started in this browser',
  'used-reply': 'This sign-in has expired or was already used',
  'other-identity': 'You signed in as a different user',
  'identity-taken': 'This identity is linked to another account',
  'last-identity': 'You cannot remove your only sign-in method',
  'confirmation-needed': 'Confirm your identity first',
  'name-taken': 'This name is taken',
  'not-found': 'Not found',
  'right-missing': 'Permission denied',
  'unknown-person': 'User not found',
  'group-name-taken': 'You already have a group with this name',
  'invalid-channel': 'This channel cannot be added',
  'email-off': 'This coordinator cannot send email',
  'wrong-confirmation-code': 'The code is wrong or has expired',
  'invitation-unknown': 'This invitation is not valid',
  'precondition-failed': 'Conflict with a newer change',
  'cluster-name-taken': 'This name is taken',
  'invalid-cluster': 'The definition is invalid',
  'mesh-off': 'Clusters are disabled on this coordinator',
  'not-deployed': 'The cluster has not been deployed',
  'deployment-changed': 'Conflict with a newer change',
  'invalid-deployment': 'The plan does not match the definition',
  'cloud-not-yours': 'You do not have access to one of the clouds',
  'cluster-deployed': 'The cluster still has machines',
  'cluster-ending': 'This cluster is shutting down',
  'cloud-name-taken': 'This name is taken',
  'cloud-in-use': 'This cloud is in use',
  'unknown-cloud': 'Unknown cloud',
  'unknown-service': 'Unknown service',
  'count-refused': 'The definition does not allow this machine count',
  'machines-missing': 'Not enough capacity',
  'plan-refused': 'This plan cannot be deployed',
  'time-over': 'This cluster has expired',
  'unknown-context': 'A context is missing',
  'parameters-missing': 'A context is missing parameter values',
  'no-such-machine': 'This machine is no longer in the cluster',
  'machine-leaving': 'This machine is scheduled for deletion',
  'machine-gone': 'This machine no longer exists',
  'not-created': 'This machine does not exist yet',
  'no-consoles': 'This cloud does not provide console output',
  'console-empty': 'The console is empty',
  'cloud-silent': 'The cloud did not return the console output',
  'agent-silent': 'The cloud agent is not responding',
  'no-agent': 'None of this cluster’s clouds has an agent yet',
  'not-administrator': 'You cannot make this change',
  'no-keys': 'This user cannot be added yet',
  'too-many-administrators': 'This cluster has too many co-administrators',
  'secrets-sealed': 'This browser cannot decrypt the cluster’s secrets',
  unverified: 'The stored cluster is not what was signed',
  'rolled-back': 'The stored cluster is outdated',
  'context-changed': 'A context version has changed',
  'context-in-use': 'This context is in use',
  'too-many': 'Limit reached',
  'too-large': 'Too large',
  'slow-down': 'Too many attempts',
  'device-code-expired': 'Invalid or expired code',
  'pin-unknown': 'No machine has this PIN',
  'pin-wrong': 'Wrong PIN',
  'pin-format': 'Incomplete PIN',
  declined: 'The machine declined',
  'machine-silent': 'The machine stopped responding',
  'claim-ended': 'The pairing has ended',
  ended: 'The pairing has ended',
  refused: 'The machine rejected the request',
  'unknown-client': 'Not authorized',
  'unknown-machine': 'This machine does not trust this browser yet',
  'keyring-changed': 'Conflict with a newer change',
  protocol: 'Invalid response from the machine',
  forged: 'A message was changed in transit',
  'weak-passphrase': 'The passphrase is too weak',
  'wrong-passphrase': 'Wrong passphrase',
  damaged: 'The sealed text is corrupted',
}

/** Hints that replace the CLI-oriented ones in the web UI. */
const PAGE_HINTS: Readonly<Record<string, string>> = {
  unreachable: 'Check your network connection, then try again.',
  'slow-down': 'You can try again now.',
  'no-agent': 'Add a cloud, or start the agent for an existing one.',
  'cluster-deployed': 'Delete its machines first.',
  'unknown-cloud': 'Add it under Clouds, or choose another one.',
  'secrets-sealed': 'Link this browser again from a device that you have deployed from.',
  'agent-silent': 'Check the Clouds page for when the agent was last seen.',
  'not-signed-in': 'Sign in again. Your input is kept until you leave this page.',
}

/** Details that are replaced in the web UI, or omitted because the title is sufficient. */
const PAGE_DETAILS: ReadonlyMap<string, string | undefined> = new Map([
  ['unreachable', 'The request got no response.'],
  ['wrong-credentials', undefined],
  ['wrong-password', undefined],
])

/** Converts any thrown value into a message with a suggested next step. Never exposes a stack trace. */
export function explainError(error: unknown): ExplainedError {
  if (error instanceof CodedError) {
    const code: string = error.code
    // The request was well-formed but not acceptable. No field is named, so the detail is the whole explanation.
    if (code === 'invalid-request' && error instanceof ApiError && error.errors.length === 0) {
      return { title: 'Invalid request', detail: error.message, hint: error.hint, items: [] }
    }
    return {
      title: TITLES[code] ?? 'Something went wrong',
      detail: PAGE_DETAILS.has(code) ? PAGE_DETAILS.get(code) : error.message,
      hint: PAGE_HINTS[code] ?? error.hint,
      items: error instanceof ApiError ? error.errors.map((item) => describeItem(item.pointer, item.detail)) : [],
    }
  }
  if (error instanceof TypeError && globalThis.isSecureContext === false) {
    return {
      title: 'This page needs HTTPS',
      detail: 'Your browser provides no cryptography over plain HTTP, so it cannot sign changes.',
      hint: 'Open the coordinator over HTTPS, or through an ssh tunnel to localhost.',
      items: [],
    }
  }
  const isStale = error instanceof TypeError && /import|module|fetch/i.test(error.message)
  return {
    title: 'Something went wrong',
    detail: isStale ? 'Part of this page could not be loaded.' : 'An unexpected error occurred.',
    hint: 'Reload the page. If the problem persists, send the steps that led to it to the operator of this coordinator.',
    items: [],
  }
}

/** Returns the seconds to wait before retrying, or 0 if the error specifies no delay. */
export function retryAfterSeconds(error: unknown): number {
  if (!(error instanceof ApiError)) return 0
  return Math.ceil((error.retryAfterMs ?? 0) / 1000)
}

function describeItem(pointer: string, detail: string): string {
  const field = pointer.replace(/^\//, '').replaceAll('/', ', ')
  return field === '' ? detail : `${field}: ${detail}`
}
