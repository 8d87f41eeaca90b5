/*
 * A client connects, sends one line, and reads lines until the daemon closes. Each line is a JSON object:
 *
 *   client   {"v":1,"command":"services",…}
 *   daemon   {"v":1,"type":"services",…}                                      one or more
 *            {"v":1,"type":"refused","code":"…","message":"…","hint":"…"}     instead of a response, or after part of one
 *
 * `v`, `command`, `type` and refusals are the same in all versions, so that a version mismatch can be reported.
 */

/** A request. Its other keys are defined by the daemon. */
export interface ControlRequest {
  readonly command: string
}

/** A response message. Its other keys are defined by the daemon. */
export interface ControlResponse {
  readonly type: string
}

/** A parsed line whose keys are not validated yet. */
export type Fields = Readonly<Record<string, unknown>>

/** Refusal codes of the protocol itself. All others are defined by the daemon. */
export const REFUSED = { malformed: 'malformed', otherVersion: 'other-version', busy: 'busy' } as const

/** Encodes a message as one line. */
export function encodeLine(version: number, message: ControlRequest | ControlResponse): string {
  return `${JSON.stringify({ v: version, ...message })}\n`
}

/** Parses a line. Returns undefined if it is not a JSON object. */
export function decodeLine(line: string): Fields | undefined {
  try {
    const value: unknown = JSON.parse(line)
    return isFields(value) ? value : undefined
  } catch {
    return undefined
  }
}

function isFields(value: unknown): value is Fields {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}
