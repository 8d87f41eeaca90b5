import { join } from 'node:path'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { storedFormat } from '@muster/protocol/stored/stored-format.ts'
import { HostedInstance, Loan } from '@muster/protocol/wire/hosts/hosting.ts'
import { type Static, Type } from 'typebox'
import {
  readStateFile,
  readStateRecord,
  removeStateFile,
  writeStateFile,
  writeStateRecord,
} from '../machine/state-file.ts'
import { HostError } from './host-error.ts'

/** What the agent stores about the loan of this machine. Only the agent's service writes it. */
const LoanRecord = Type.Object({
  loan: Loan,
  /** The instances of this loan. Each is recorded before it is created. */
  instances: Type.Array(HostedInstance),
  /** The instances of an earlier loan, which the machine's owner has agreed to delete. */
  obsolete: Type.Array(Type.String()),
})
export type LoanRecord = Static<typeof LoanRecord>

/** How the person at the machine has taken it back. No order changes that. */
export type TakeBack = 'paused' | 'left'

const LOAN_FILE = 'loan.json'
const FORMAT = storedFormat('vm-agent/loan', LoanRecord, {
  recovery:
    'Restore it from a backup, or move it out of the folder and repeat "muster pair --cluster" for this machine.',
})
/** A file of its own, so that the commands work without the service. */
const TAKE_BACK_FILE = 'loan-taken-back'

/** Undefined if the machine is not lent. @throws {AgentError} state-damaged, state-unusable */
export function loadLoan(stateDir: string): Promise<LoanRecord | undefined> {
  return readStateRecord(join(stateDir, LOAN_FILE), FORMAT)
}

/** @throws {AgentError} state-unusable */
export function saveLoan(stateDir: string, record: LoanRecord): Promise<void> {
  return writeStateRecord(join(stateDir, LOAN_FILE), record)
}

/** Forgets a loan whose instances are gone. @throws {AgentError} state-unusable */
export async function dropLoan(stateDir: string): Promise<void> {
  await removeStateFile(join(stateDir, LOAN_FILE))
  await saveTakeBack(stateDir, undefined)
}

/** Any content but `left` pauses, so that even a full disk, which leaves the file empty, cannot prevent a pause. */
export async function loadTakeBack(stateDir: string): Promise<TakeBack | undefined> {
  const text = await readStateFile(join(stateDir, TAKE_BACK_FILE))
  return text === undefined ? undefined : text.trim() === 'left' ? 'left' : 'paused'
}

/** @throws {AgentError} state-unusable */
export function saveTakeBack(stateDir: string, takeBack: TakeBack | undefined): Promise<void> {
  const path = join(stateDir, TAKE_BACK_FILE)
  return takeBack === undefined ? removeStateFile(path) : writeStateFile(path, takeBack === 'left' ? 'left\n' : '')
}

/** The loan, unless the person at the machine has ended it. */
export async function findCurrentLoan(stateDir: string): Promise<Loan | undefined> {
  return (await loadTakeBack(stateDir)) === 'left' ? undefined : (await loadLoan(stateDir))?.loan
}

/**
 * Refuses what would leave a worker running that nothing controls, or a former owner's cluster with root on the machine.
 *
 * @throws {HostError} lent
 */
export async function requireNotLent(stateDir: string): Promise<void> {
  const loan = await findCurrentLoan(stateDir)
  if (loan === undefined) return
  throw new HostError('lent', printable(`This machine is lent to ${loan.owner}'s cluster ${loan.cluster}`), {
    hint: 'Run "sudo muster-agent leave" first.',
  })
}
