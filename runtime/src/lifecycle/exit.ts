/** Exit codes of every Muster program. */
export const EXIT = {
  done: 0,
  failed: 1,
  /** A dry run found differences. */
  differences: 2,
  /** A context was applied and kept, but a part of it was not done or does not work. */
  partial: 3,
  usage: 64,
  badInput: 65,
  /** A peer (coordinator, cloud, mesh) cannot be reached. */
  unavailable: 69,
  internal: 70,
  /** Try again later: a lock is held, a limit is reached, a PIN expired. */
  tryAgain: 75,
  notPermitted: 77,
  badConfig: 78,
  /** Restart the program, which has been updated. */
  startAgain: 79,
  /** A job's software or data could not be set up. Docker and `env` use this code for their own failures too. */
  setupFailed: 125,
} as const

/** One of the exit codes. */
export type ExitCode = (typeof EXIT)[keyof typeof EXIT]
