/** The environment variable that stretches the timeouts of every program. */
export const TIMEOUT_FACTOR_VARIABLE = 'MUSTER_TIMEOUT_FACTOR'
/** Keeps the boot timeout below a day. */
export const MAX_TIMEOUT_FACTOR = 50

/** Anything whose timeouts can be stretched. */
export interface Stretchable {
  /** How many times longer than usual all timeouts are, for very slow machines. @default 1 */
  readonly timeoutFactor?: number | undefined
}

/** Parses the variable's value. Returns undefined unless it is a whole number in range. */
export function parseTimeoutFactor(text = ''): number | undefined {
  return /^[1-9]\d*$/.test(text) && Number(text) <= MAX_TIMEOUT_FACTOR ? Number(text) : undefined
}

/** Returns a timeout as it applies, in the same unit. */
export function stretched({ timeoutFactor = 1 }: Stretchable, timeout: number): number {
  return timeout * timeoutFactor
}
