import { relative } from 'node:path'
import { formatPrice } from '@muster/clusters/costs/format-costs.ts'
import { lastSignerOf } from '@muster/clusters/deploy/concurrent-change.ts'
import {
  definitionChanges,
  digestDefinition,
  formatRotationAdvice,
} from '@muster/clusters/deploy/definition-changes.ts'
import { isDeployable } from '@muster/clusters/planning/plan-deployment.ts'
import { needsSetup, planGateway } from '@muster/clusters/planning/plan-gateways.ts'
import { formatClusterReview } from '@muster/clusters/review/format-review.ts'
import { findRevokedAccess } from '@muster/clusters/review/review-access.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import type { Terminal } from '@muster/runtime/workstation/terminal/terminal.ts'
import { wrapText } from '@muster/runtime/workstation/terminal/wrap.ts'
import { dataLossLines } from '../clusters/confirm-data-loss.ts'
import { planText, warnAboutDraft } from '../clusters/format-deployment.ts'
import type { CliDeps } from '../deps.ts'
import { newKeyPath } from '../ssh/ssh-login.ts'
import { formatTable } from '../terminal/table.ts'
import type { LocalDeployer } from './deployer.ts'
import type { UpPlan } from './plan.ts'
import type { Proposal } from './proposal.ts'
import type { UpFlags } from './propose.ts'
/** Prints a plan and its warnings. With `--dry-run` it is the command's result, and goes to standard output. */
export function showPlan(
  deps: CliDeps,
  proposal: Proposal,
  plan: UpPlan,
  deployer: LocalDeployer | undefined,
  flags: UpFlags,
): void {
  const { terminal, environment } = deps
  const { draft, review, hasChanges } = plan
  const { source, isUnsigned } = proposal.definition
  const file = relative(environment.workingFolder, proposal.definition.file)
  const howTo = flags.rotateSecrets === true ? '' : ' To do so, add --rotate-secrets.'
  const notes = [
    ...(deployer?.newKey && draft.users.firstAdmin
      ? [`Your key is new, and will be saved as ${newKeyPath(deps)}.`]
      : []),
    ...(flags.rotateSecrets === true && draft.running !== undefined
      ? ['All generated cluster secrets are replaced.']
      : []),
    ...(source === undefined && plan.text !== proposal.definition.text
      ? [`You are added to ${file} as an admin.`]
      : []),
    ...(proposal.serverToLend === undefined
      ? []
      : [
          `${proposal.serverToLend} also gets the VM agent, and becomes the first worker. The cluster's admins can become root on it, and its root can read every file in the home.`,
        ]),
    ...formatRotationAdvice(draft).map((advice) => advice + howTo),
    ...(flags.dryRun === true ? dataLossLines(draft.dataLoss) : []),
    source === undefined
      ? `The definition is ${file}.`
      : `The definition comes from ${source}, and will be saved as ${file}. To edit it first, add --init.`,
  ]
  const code = formatClusterReview(review)?.trimStart()
  // People write passwords into their scripts.
  if (code !== undefined) terminal.omitFromTranscript?.(code)
  const parts = [
    formatGateways(terminal, proposal, flags.sshFrom !== undefined),
    planText(terminal, draft, flags.deleteData === true),
    code ?? '',
    notes.map((note) => wrapText(printable(note), terminal.columns)).join('\n'),
  ]
  const text = `${parts.filter((part) => part !== '').join('\n\n')}\n`
  if (flags.dryRun === true) terminal.print(text)
  else terminal.note(hasChanges || !isDeployable(draft.plan) ? text : `${draft.name} already matches ${file}.`)
  if (isUnsigned === true)
    terminal.warn(
      'none of your devices has signed this definition, so anybody with one of your tokens may have written it. Check its users and its code.',
    )
  warnAboutOtherChanges(terminal, proposal, plan, file)
  warnAboutDraft(terminal, draft)
  const revoked = findRevokedAccess(draft)
  if (revoked.length > 0) terminal.warn(printable(`this removes ${revoked.join(', ')}.`))
}

const UPLOAD_NOTE = 'Its setup uploads up to 15 MB, and 45 MB more if the gateway cannot download Node.js.'

/** Formats the gateways that need work, one table for each cloud. */
export function formatGateways(terminal: Terminal, { clouds }: Proposal, showsAll = false): string {
  const tables = clouds.flatMap(({ target: { cloud, account }, survey }) => {
    const plan = planGateway(survey)
    if (!showsAll && !needsSetup(plan)) return []
    const isPriced = plan.resources.some(({ price }) => price !== undefined)
    const rows = plan.resources.map(({ action, kind, name, detail = '', price, isBilled }) => {
      const amount = price === undefined ? (isBilled ? 'unknown' : '') : formatPrice(price)
      return [action, kind, name, ...(isPriced ? [amount] : []), detail]
    })
    const head = ['ACTION', 'RESOURCE', 'NAME', ...(isPriced ? ['PER HOUR'] : []), 'DETAILS']
    return [
      terminal.paint('bold', printable(`${cloud} (${account.title}, ${account.label})`), 'errors'),
      // Details name the ports that are opened, so they wrap instead of being truncated.
      formatTable({ paint: terminal.paint, columns: undefined }, head, rows),
      ...(survey.gateway?.action === 'create'
        ? [`The gateway signs in to ${cloud} with ${survey.credential?.description}.`, UPLOAD_NOTE]
        : []),
    ].join('\n')
  })
  return tables.join('\n\n')
}

/** The file may be older than a change that was made on the pages, or by a co-administrator. */
function warnAboutOtherChanges(terminal: Terminal, { saved }: Proposal, { client, draft }: UpPlan, file: string): void {
  const { name, current, running } = draft
  if (current === undefined || running === undefined || definitionChanges(draft).length === 0) return
  const isOwn =
    saved?.deployed?.id === current.id
      ? saved.deployed.digest === digestDefinition(running)
      : current.active?.signed.by === client?.party.keys.signing
  if (isOwn) return
  // This client may have signed something else since, such as a restart.
  const isLastSigner = current.deployment?.signed.by === client?.party.keys.signing
  const signer =
    (isLastSigner ? undefined : lastSignerOf(current))?.label.replace(/^Your/, 'your') ?? 'another device or command'
  terminal.warn(
    printable(
      `${name} was last changed by ${signer}, and ${file} may be older. This plan undoes whatever the file lacks: see "Definition changes".`,
    ),
  )
}
