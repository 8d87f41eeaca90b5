/*
 * A client connects, sends one line, and reads lines until the daemon closes. Each line is an object in JSON:
 *
 *   client   {"v":1,"command":"services",…}
 *   daemon   {"v":1,"type":"services",…}                                      once or more often
 *            {"v":1,"type":"refused","code":"…","message":"…","hint":"…"}     in place of an answer, or after a part of it
 *
 * `v`, `command`, `type` and refusals stay as they are in all versions, so that each version can say that it is another.
 */

/** A question; its other keys belong to the daemon. */
export interface ControlRequest {
  readonly command: string
}

/** A message of the daemon; its other keys belong to the daemon. */
export interface ControlResponse {
  readonly type: string
}

/** An object that was read from a line, with keys still to be checked. */
export type Fields = Readonly<Record<string, unknown>>

/** Codes of refusals by the protocol; all others belong to the daemon. */
export const REFUSED = { malformed: 'malformed', otherVersion: 'other-version', busy: 'busy' } as const

/** One line. */
export function encodeLine(version: number, message: ControlRequest | ControlResponse): string {
  return `${JSON.stringify({ v: version, ...message })}\n`
}

/** Undefined for a line that is not an object in JSON. */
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
