import { createHash } from 'node:crypto'
import type { ViewPart } from '@muster/protocol/wire/order-messages.ts'
import { ApplyError } from '../apply/apply-error.ts'
import type { ApplyGate } from '../apply/apply-gate.ts'
import type { ApplyDeps } from '../apply/apply-report.ts'
import { readApplyStatus } from '../apply/apply-status.ts'
import type { OrderEventOf, Reply, Sight, WorkOptions } from './order-events.ts'
import type { MachineSnapshot, Proposal } from './orders-state.ts'

/** Work that orders may cause. */
export interface MachineWork {
  snapshot(): Promise<MachineSnapshot>
  /** Whether a context was ever applied, or is being applied; also when that cannot be read. */
  hadContext(): Promise<boolean>
  look(parts: readonly ViewPart[], signal: AbortSignal): Promise<Sight>
  /** @throws the signal's reason when aborted */
  plan(proposal: Proposal, signal: AbortSignal): Promise<OrderEventOf<'planned'>['answer']>
  /** Never rejects. Abort ends the apply after the step in progress, and takes everything back. */
  apply(
    proposal: Proposal,
    options: WorkOptions & { readonly onProgress: (progress: Reply<'progress'>) => void },
  ): Promise<Reply<'finished'>>
  undo(isForced: boolean, options: WorkOptions): Promise<Reply<'finished'> | Reply<'refused'>>
}

/** Work that the executor of this machine does. What changes the machine is loaded with the first order for it. */
export function createMachineWork(applyDeps: ApplyDeps, gate: ApplyGate): MachineWork {
  return {
    async snapshot() {
      const isBusy = gate.isApplying()
      try {
        const { context, undoable } = await readApplyStatus(applyDeps.stateDirectory)
        const seen = JSON.stringify([context ?? null, undoable ?? null])
        return { mark: createHash('sha256').update(seen).digest('base64url'), context, isBusy }
      } catch (error) {
        if (!(error instanceof ApplyError)) throw error
        // The order itself will fail with the reason.
        return { mark: error.code, context: undefined, isBusy }
      }
    },
    async hadContext() {
      if (gate.isApplying()) return true
      try {
        const status = await readApplyStatus(applyDeps.stateDirectory)
        const { context, lastApply, undoable, lockHolder, hasOpenJournal } = status
        return hasOpenJournal || [context, lastApply, undoable, lockHolder].some((trace) => trace !== undefined)
      } catch (error) {
        if (!(error instanceof ApplyError)) throw error
        return true
      }
    },
    async look(parts, signal) {
      const { look } = await import('./look.ts')
      return look(applyDeps, parts, signal)
    },
    async plan(proposal, signal) {
      const { planProposal } = await import('./plan-proposal.ts')
      return planProposal(applyDeps, proposal, signal)
    },
    async apply(proposal, { onProgress, ...options }) {
      const { applyProposal } = await import('./change-machine.ts')
      return applyProposal({ applyDeps, gate, ...options }, proposal, onProgress)
    },
    async undo(isForced, options) {
      const { undoApply } = await import('./change-machine.ts')
      return undoApply({ applyDeps, gate, ...options }, isForced)
    },
  }
}
