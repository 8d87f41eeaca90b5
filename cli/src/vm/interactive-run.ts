import { mountPointOf } from '@muster/local-vm/vm/local-usage.ts'
import type { VmPlan, VmRequest } from '@muster/local-vm/vm/plan-vm.ts'
import { runVm } from '@muster/local-vm/vm/run-vm.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { formatCount } from '@muster/protocol/format/count.ts'
import { nameOf } from '@muster/protocol/orders/owned-machine.ts'
import { decisionsOf } from '@muster/protocol/wire/orders/order-messages.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import { connectToMachine, openLinkedClient } from '../auth/owner-client.ts'
import { fillInRequired } from '../contexts/parameters.ts'
import type { CliDeps } from '../deps.ts'
import { applyToMachine, reportApply, showReview } from '../machines/apply-to-machine.ts'
import { findMachine } from '../machines/find-machine.ts'
import type { ContextProposal } from '../machines/proposal.ts'
import { requireSsh } from '../ssh/ssh-login.ts'
import { asStep } from '../steps.ts'
import { vmDeps } from './vm-deps.ts'

/** What `muster vm run` was given. */
export interface RunRequest extends Omit<VmRequest, 'account' | 'fillIn' | 'confirm'> {
  readonly proposal: ContextProposal
  /** The account to pair with. */
  readonly api?: ApiClient | undefined
  /** Whether to prompt before the context is applied. */
  readonly needsConfirmation: boolean
}

/** Calls `runVm` with this CLI's prompts and keys. */
export async function runVmInteractively(deps: CliDeps, request: RunRequest): ReturnType<typeof runVm> {
  const { api } = request
  return await runVm(vmDeps(deps), {
    ...request,
    fillIn: (proposal) => fillInRequired(deps, proposal),
    async confirm(plan) {
      await requireSsh(deps)
      await confirmPlan(deps, plan, request)
    },
    account: api && {
      server: api.baseUrl,
      openClient: () => openLinkedClient(deps, api),
      async apply(client, machineId, proposal, signal) {
        const step = asStep({ ...deps, signal })
        const machine = await findMachine(step, api, machineId)
        const work = {
          machine,
          proposal: { ...request.proposal, ...proposal },
          decisions: decisionsOf(request),
          needsConfirmation: false,
          isReviewed: true,
        }
        const finished = await applyToMachine(step, connectToMachine(step, client, machine), work)
        return { exitCode: reportApply(step, work, finished), usage: finished.usage ?? [] }
      },
    },
  })
}

async function confirmPlan(deps: CliDeps, plan: VmPlan, request: RunRequest): Promise<void> {
  const { hypervisor, vm, proposal, removedFolders } = plan
  const { terminal, signal } = deps
  const { name, stage, image, cpus, memoryMiB, diskGiB, folders, server } = vm.record
  const lines = [
    `${name}: ${nameOf(request.proposal)} on ${image}, in ${hypervisor.title}`,
    `  ${formatCount(cpus, 'CPU')}, ${memoryMiB} MiB of memory, up to ${diskGiB} GiB of disk`,
    ...folders.map((folder) => `  Can read and change ${folder}, as ${mountPointOf(folder)}`),
    ...removedFolders.map((folder) => `  Loses access to ${folder}. To keep it, name it with --folder too`),
    ...(server === undefined ? [] : [`  Paired with your account at ${server}`]),
  ]
  terminal.note(lines.map((line) => printable(line)).join('\n'))
  if (proposal === undefined || !request.needsConfirmation) return
  showReview(deps, { ...request.proposal, ...proposal })
  const prompt = stage === 'new' ? `Create ${name}?` : `Apply ${printable(nameOf(proposal))} to ${name}?`
  if (!(await terminal.confirm(prompt, signal))) throw new CliError('declined', 'Nothing was changed')
}
