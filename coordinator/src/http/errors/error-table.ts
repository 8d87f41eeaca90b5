import { COPIES_NEXT_STEP } from '@muster/protocol/format/blocked-orders.ts'
import { CLUSTER_ERRORS } from './cluster-errors.ts'
import type { ErrorEntry } from './error-entry.ts'
import { NOTIFICATION_ERRORS } from './notification-errors.ts'
import { PROVIDER_ERRORS } from './provider-errors.ts'
import { SHARING_ERRORS } from './sharing-errors.ts'

/** Every error code of the API; each has a page under `/problems/`. */
export const ERROR_TABLE = {
  'invalid-request': {
    status: 400,
    title: 'The request is not valid',
    hint: 'Fix the listed fields.',
    explanation: 'A field of the body, the query or a header does not match the schema at /openapi.json.',
  },
  'malformed-json': {
    status: 400,
    title: 'The body is not JSON',
    hint: 'Send one valid JSON document in UTF-8.',
    explanation: 'The body is not JSON, is nested too deeply, or contains a NUL character or the key __proto__.',
  },
  'invalid-cursor': {
    status: 400,
    title: 'The cursor is not valid',
    hint: 'Start again from the first page, without a cursor.',
    explanation: 'A cursor works only for the list and filters that it came from.',
  },
  'idempotency-key-missing': {
    status: 400,
    title: 'Idempotency-Key is missing',
    hint: 'Send an Idempotency-Key header of 1 to 200 printable ASCII characters, unique for each request.',
    explanation: 'This request creates a resource. The key makes it safe to retry if the response is lost.',
  },
  'authorization-pending': {
    status: 400,
    title: 'Not approved yet',
    hint: 'Poll again after the interval.',
    explanation: 'This sign-in request has not been approved yet.',
  },
  'not-signed-in': {
    status: 401,
    title: 'Not signed in',
    hint: 'Sign in, or send a valid token.',
    explanation: 'There is no session or token, or it has expired.',
  },
  'wrong-credentials': {
    status: 401,
    title: 'Wrong name or password',
    hint: 'Check both and try again.',
    explanation: 'No account has this name and password.',
  },
  'wrong-password': {
    status: 403,
    title: 'Wrong password',
    hint: 'Enter the password that you sign in with.',
    explanation: 'Changing the password or deleting the account requires the current password.',
  },
  'session-needed': {
    status: 403,
    title: 'An API token cannot do this',
    hint: 'Use the web pages, or "muster api", which asks you to re-authenticate.',
    explanation: 'Actions that could give a stolen token lasting access require a session.',
  },
  'scope-missing': {
    status: 403,
    title: 'The token does not allow this',
    hint: 'Create a token with this scope, or sign in with the browser.',
    explanation: 'API tokens are limited to their scopes.',
  },
  'not-operator': {
    status: 403,
    title: 'Only operators can do this',
    hint: 'Ask an operator, or run "muster-coordinator user role LOGIN operator" on the coordinator’s host.',
    explanation:
      'Operators administer this coordinator. They are appointed, or get the role through an identity provider’s group.',
  },
  'last-operator': {
    status: 409,
    title: 'This is the only operator',
    hint: 'Make someone else an operator first.',
    explanation: 'The last operator of a coordinator cannot be removed, suspended or deleted.',
  },
  'cross-site': {
    status: 403,
    title: 'The request came from another site',
    hint: "Use the coordinator's own web UI. Scripts must send an API token instead of the cookie.",
    explanation:
      'A write request authenticated by cookie must carry Sec-Fetch-Site: same-origin, or an Origin header that matches the coordinator.',
  },
  'account-suspended': {
    status: 403,
    title: 'This account is suspended',
    hint: 'Contact the operator of this coordinator.',
    explanation: 'An operator has suspended the account. Its data is kept, and its machines and clusters keep running.',
  },
  'registration-closed': {
    status: 403,
    title: 'Registration is closed',
    hint: 'Ask the operator for an account or an invitation link. Operators: run "muster-coordinator user add LOGIN".',
    explanation: 'Only an operator of this coordinator can create accounts, or invite people to create one.',
  },
  'unknown-route': {
    status: 404,
    title: 'The coordinator does not have this API route',
    hint: 'Check the address, and update the client or the coordinator, whichever is older.',
    explanation: 'The path is not part of this version’s API. This says nothing about whether a resource exists.',
  },
  'not-found': {
    status: 404,
    title: 'Not found',
    hint: 'Check the address. It may have been deleted.',
    explanation: 'This doesn’t exist, or you don’t have access to it.',
  },
  'pin-unknown': {
    status: 404,
    title: 'Unknown PIN',
    hint: 'Check the PIN on the console again; it changes every 15 minutes.',
    explanation: 'No machine is waiting with this PIN. The PIN may be mistyped, expired or already used.',
  },
  'device-code-expired': {
    status: 404,
    title: 'Unknown code',
    hint: 'Start the sign-in again on the command line.',
    explanation: 'The code is wrong, has expired or has already been used.',
  },
  'method-not-allowed': {
    status: 405,
    title: 'Method not allowed',
    hint: 'Use one of the methods in the Allow header.',
    explanation: 'This URL exists, but does not support this method.',
  },
  'login-taken': {
    status: 409,
    title: 'This name is taken',
    hint: 'Choose another name.',
    explanation: 'Another account has this name, or had it. The name of a deleted account is never reissued.',
  },
  'name-taken': {
    status: 409,
    title: 'This name is taken',
    hint: 'Choose another name, or save a new version of the existing context.',
    explanation: 'Context names must be unique per owner.',
  },
  'context-in-use': {
    status: 409,
    title: 'The context is in use',
    hint: 'First apply another context to the machines that use it, or forget those machines.',
    explanation: 'A context can be deleted only when no machine uses it.',
  },
  'client-outdated': {
    status: 400,
    title: 'This version of the CLI is too old for the coordinator',
    hint: 'Install the latest Muster on this computer. It keeps your sign-in and keys, and its CHANGELOG.md lists what has changed.',
    explanation:
      'The CLI of Muster 0.4.0 cannot read a cluster’s status, and would drop newer settings when it deploys.',
  },
  'request-in-flight': {
    status: 409,
    title: 'The same request is still in progress',
    hint: 'Wait a second and retry with the same key.',
    explanation: 'A request with this Idempotency-Key has not finished yet.',
  },
  'mailbox-full': {
    status: 409,
    title: 'The mailbox is full',
    hint: 'Start a new pairing.',
    explanation: 'A pairing can exchange at most 200 messages and 8 MB.',
  },
  'too-many': {
    status: 409,
    title: 'Limit reached',
    hint: 'Delete items of this kind that you no longer need.',
    explanation: 'Each account can have only a limited number of items of this kind.',
  },
  'quota-exceeded': {
    status: 409,
    title: 'Your storage is full',
    hint: 'Delete contexts or clusters that you no longer need (all their versions count), or ask the operator for a larger quota.',
    explanation: 'Each account has a storage quota, so that no single account can fill the disk.',
  },
  'machine-copied': {
    status: 409,
    title: "Several copies of this machine's disk have been running at the same time",
    hint: COPIES_NEXT_STEP,
    explanation: 'The copies have the same key, so an order could reach any of them.',
  },
  'too-many-orders': {
    status: 409,
    title: 'Too many orders are pending',
    hint: 'Wait for the machines to respond. Undelivered orders expire after 2 minutes, and responses are deleted after 15 minutes.',
    explanation:
      'A machine can have 20 pending orders, and each account has a size limit for its orders and responses.',
  },
  'keyring-changed': {
    status: 409,
    title: 'Your list of linked devices was changed at the same time',
    hint: 'Fetch the list again and base your change on the new version.',
    explanation: 'Another browser or CLI saved a new version of the list at the same time.',
  },
  'claim-ended': {
    status: 410,
    title: 'The pairing has ended',
    hint: 'Enter the PIN again.',
    explanation: 'The pairing was rejected or canceled, someone else completed it, or it took longer than two minutes.',
  },
  'precondition-failed': {
    status: 412,
    title: 'The resource has changed',
    hint: 'Fetch it again, review the changes, and retry with the new ETag.',
    explanation: 'The If-Match header does not match the current state. This response carries the current ETag.',
  },
  'range-not-satisfiable': {
    status: 416,
    title: 'The range is outside the file',
    hint: 'Request a range within the size given in Content-Range.',
    explanation: 'The Range header starts at or after the end of the file.',
  },
  'too-large': {
    status: 413,
    title: 'Too large',
    hint: 'Send a smaller request.',
    explanation: 'The request body exceeds the size limit.',
  },
  'unsupported-media-type': {
    status: 415,
    title: 'Unsupported content type',
    hint: 'Send it with Content-Type: application/json.',
    explanation: 'The API accepts only JSON.',
  },
  'idempotency-key-reused': {
    status: 422,
    title: 'The Idempotency-Key belongs to another request',
    hint: 'Use a new key for a new request.',
    explanation: 'This key was used for a request with a different body in the last 24 hours.',
  },
  'not-sealed': {
    status: 422,
    title: 'The body is not sealed',
    hint: 'Encrypt it with age (armored), or send it with the format "plain".',
    explanation: 'With the format "age", the body must be exactly one ASCII-armored age file.',
  },
  'not-text': {
    status: 422,
    title: 'The body is not text',
    hint: 'Send Unicode text without NUL characters.',
    explanation: 'A context must be text, not binary data.',
  },
  'wrong-statement': {
    status: 422,
    title: 'The signed statement was rejected',
    hint: 'Use a browser or CLI that is in your keyring, and update the client or the coordinator, whichever is older.',
    explanation:
      'The statement is malformed, refers to another resource, or has an unauthorized signer. A client can add or remove clients only if the previous keyring lists it.',
  },
  'sealed-context': {
    status: 422,
    title: 'The context is sealed',
    hint: 'Create the user-data with "muster context user-data" or on the context’s page, where you can enter its passphrase.',
    explanation: 'Neither the coordinator nor a machine can read a sealed context without its passphrase.',
  },
  'user-data-too-large': {
    status: 422,
    title: 'The user-data is too large',
    hint: 'Leave out the context. The machine then shows a PIN, and pairing works with contexts of any size.',
    explanation:
      'Clouds accept 16384 bytes of user-data. The installer uses less than half; the rest is available for a context.',
  },
  'invalid-user-data': {
    status: 422,
    title: 'Cannot create user-data from this input',
    hint: 'Fix the problem described in the error message.',
    explanation: 'Machines cannot download from this URL.',
  },
  'precondition-required': {
    status: 428,
    title: 'If-Match is missing',
    hint: 'Send an If-Match header with the ETag from your last read.',
    explanation: 'Without it you could overwrite a change that you have not seen.',
  },
  'slow-down': {
    status: 429,
    title: 'Too many attempts',
    hint: 'Wait for the time given in the Retry-After header.',
    explanation: 'Requests of this kind are rate-limited.',
  },
  'too-many-streams': {
    status: 429,
    title: 'Too many open connections',
    hint: 'Close one of the open pages or streams.',
    explanation: 'The number of event streams and long polls is limited.',
  },
  internal: {
    status: 500,
    title: 'Something went wrong',
    hint: 'Try again. If it keeps happening, give the operator the requestId.',
    explanation: 'An unexpected error occurred. The coordinator logged it with the requestId.',
  },
  'storage-full': {
    status: 507,
    title: 'The coordinator’s disk is full',
    hint: 'Contact the operator. You can still delete data that you no longer need, which frees space.',
    explanation:
      'The remaining disk space is reserved for sign-ins, deletions and small changes. No acknowledged data is lost.',
  },
  'no-release': {
    status: 503,
    title: 'No agent release is available',
    hint: 'Ask the operator to publish a release (see /help/guides/machines/bootstrap.html).',
    explanation: 'This coordinator has no release in this channel, or the release does not contain an agent.',
  },
  'release-broken': {
    status: 503,
    title: 'The release channel is broken',
    hint: 'Ask the operator to publish the release again. `muster-coordinator doctor` shows what is wrong.',
    explanation: 'The channel file is corrupt, incomplete, or signed with an unexpected key.',
  },
  'too-many-downloads': {
    status: 503,
    title: 'Too many downloads',
    hint: 'Wait for the time given in the Retry-After header, then resume with a Range header.',
    explanation:
      'The number of simultaneous downloads is limited, so that many booting machines do not slow down the API.',
  },
  unavailable: {
    status: 503,
    title: 'Temporarily unavailable',
    hint: 'Try again in a moment.',
    explanation: 'The coordinator is starting, stopping or overloaded, or its database is not responding.',
  },
  ...CLUSTER_ERRORS,
  ...SHARING_ERRORS,
  ...NOTIFICATION_ERRORS,
  ...PROVIDER_ERRORS,
} as const satisfies Readonly<Record<string, ErrorEntry>>

/** A code of the table. */
export type ApiErrorCode = keyof typeof ERROR_TABLE

/** Whether a text is a code of the table. */
export function isApiErrorCode(code: string): code is ApiErrorCode {
  return Object.hasOwn(ERROR_TABLE, code)
}
