import { type Static, Type } from 'typebox'

/**
 * Evidence that a machine is in use.
 * - `job`: the machine or its queue reports a job there
 * - `login`: the machine reports a login or, unless it is a worker, a process of one of the cluster's users
 * - `ssh`: its agent is silent but its sshd is not, so there may be logins that nobody can report
 */
export const Occupancy = Type.Enum(['job', 'login', 'ssh'])
export type Occupancy = Static<typeof Occupancy>

/** The name of a systemd service. It is safe to print, and to pass as an argument. */
export const SERVICE_UNIT = /^\w[\w@.:-]{0,100}\.service$/

/**
 * A service that has worked on a machine, and no longer does.
 * - `stopped`: it was stopped without an error, so presumably on purpose
 * - `failing`: it has not been restarted yet
 * - `restarted`: the machine's agent has restarted it
 */
export const UnitProblem = Type.Object({
  unit: Type.String({ pattern: SERVICE_UNIT.source }),
  state: Type.Enum(['stopped', 'failing', 'restarted']),
})
export type UnitProblem = Static<typeof UnitProblem>

/** How far the repair of an unhealthy machine has come. */
export const Repair = Type.Object({
  service: Type.Optional(UnitProblem),
  wasRebooted: Type.Boolean(),
  /** The cloud agent's next step. */
  next: Type.Enum(['reboot', 'replace', 'none']),
})
export type Repair = Static<typeof Repair>
