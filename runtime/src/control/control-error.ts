/**
 * Why a request to a daemon failed.
 *
 * `no-daemon` nothing listens on the socket · `not-permitted` the socket belongs to another user · `busy` too many
 * clients · `other-version` another protocol version, or an unsupported request · `cut-off` the response was incomplete
 */
export type ControlErrorCode = 'no-daemon' | 'not-permitted' | 'busy' | 'other-version' | 'cut-off'

/** A request to a daemon failed without a complete response. */
export class ControlError extends Error {
  readonly code: ControlErrorCode

  constructor(code: ControlErrorCode, message: string, cause?: unknown) {
    super(message, cause === undefined ? undefined : { cause })
    this.name = 'ControlError'
    this.code = code
  }
}

/** The daemon understood a request and refused it. Thrown by the handler, and rethrown in the client. */
export class Refusal extends Error {
  /** One of the daemon's own codes. */
  readonly code: string
  readonly hint: string | undefined

  constructor(code: string, message: string, hint?: string) {
    super(message)
    this.name = 'Refusal'
    this.code = code
    this.hint = hint
  }
}
