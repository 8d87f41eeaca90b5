import { quoteForDisplay } from '@muster/contexts/bootstrap/shell-quote.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { formatTime } from '@muster/protocol/format/time.ts'
import {
  CHANNEL_KINDS,
  type ChannelKind,
  type NotificationChannel,
} from '@muster/protocol/wire/accounts/notifications.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import { Argument, type Command } from 'commander'
import { readSecretLine } from '../auth/read-secret.ts'
import { openServer } from '../auth/server.ts'
import type { CommandHost } from '../command-host.ts'
import type { CliDeps } from '../deps.ts'
import { timeAgo } from '../terminal/format-age.ts'
import { matchesId, shortId } from '../terminal/short-id.ts'
import { formatTable } from '../terminal/table.ts'

const CHANNEL_HELP = 'Channel ID, kind, email address or host'
const EXAMPLES = `
Examples:
  muster notify add email ada@example.org
  muster notify add slack
  muster notify add webhook < url.txt

A webhook URL is a secret, so it is read from a prompt or from standard input.`

/** `muster notify …` */
export function addNotifyCommands(parent: Command, host: CommandHost): void {
  const list = parent.command('list').description('List your notification channels')
  list.action(() => host.run(list, listChannels))

  const add = parent
    .command('add')
    .description('Send notifications to an email address or a webhook')
    .addArgument(new Argument('<kind>', 'Kind of channel').choices(CHANNEL_KINDS))
    .argument('[address]', 'Email address')
    .option('--code <code>', 'Confirm the address with the code that was sent to it')
    .addHelpText('after', EXAMPLES)
  add.action((kind: ChannelKind, address: string | undefined, { code }: { readonly code?: string }) =>
    host.run(add, (deps) =>
      code === undefined ? addChannel(deps, kind, address) : confirmChannel(deps, address ?? kind, code),
    ),
  )

  const test = parent
    .command('test')
    .description('Send a test, or a new code to an unconfirmed address')
    .argument('<channel>', CHANNEL_HELP)
  test.action((reference: string) => host.run(test, (deps) => testChannel(deps, reference)))

  const remove = parent
    .command('remove')
    .description('Remove a notification channel')
    .argument('<channel>', CHANNEL_HELP)
  remove.action((reference: string) => host.run(remove, (deps) => removeChannel(deps, reference)))
}

async function listChannels(deps: CliDeps): Promise<ExitCode> {
  const { terminal, signal } = deps
  const { items, canSendEmail } = await (await openServer(deps)).notifications.list({ signal })
  const rows = items.map(({ id, kind, label, state, lastAttempt }) => [
    shortId(id),
    kind,
    label,
    state,
    lastAttempt === undefined ? 'never' : timeAgo(deps, lastAttempt.at),
  ])
  terminal.print(
    rows.length === 0
      ? `No channels. Add one with "muster notify add ${canSendEmail ? 'email ADDRESS' : 'slack'}".`
      : formatTable(terminal, ['ID', 'KIND', 'TO', 'STATE', 'LAST ATTEMPT'], rows),
  )
  for (const { label, lastAttempt, nextAttemptAt, droppedAt } of items) {
    const problems = [
      lastAttempt?.error,
      nextAttemptAt && `Next attempt: ${formatTime(nextAttemptAt)}.`,
      droppedAt && `An undeliverable message was dropped ${timeAgo(deps, droppedAt)}.`,
    ].filter(Boolean)
    if (problems.length > 0) terminal.note(printable(`${label}: ${problems.join(' ')}`))
  }
  terminal.printJson({ channels: items, canSendEmail })
  return EXIT.done
}

async function addChannel(deps: CliDeps, kind: ChannelKind, address: string | undefined): Promise<ExitCode> {
  const { terminal, signal } = deps
  const target = await readTarget(deps, kind, address)
  const { notifications } = await openServer(deps)
  const { channel, signingSecret } = await notifications.add({ kind, target }, { signal })
  if (signingSecret === undefined) {
    return reportAttempt(deps, kind === 'email' ? channel : await notifications.test(channel.id, { signal }))
  }
  // A test would fail until the receiver has the secret.
  terminal.note('Added the webhook. Its signing secret is shown only once:')
  terminal.print(signingSecret)
  terminal.note(`Give it to the receiver, then run "muster notify test ${shortId(channel.id)}".`)
  terminal.printJson({ channel, signingSecret })
  return EXIT.done
}

async function readTarget(deps: CliDeps, kind: ChannelKind, address: string | undefined): Promise<string> {
  if (kind === 'email') {
    if (address !== undefined) return address
    throw new CliError('usage', 'The email address is missing', { hint: 'Run "muster notify add email ADDRESS".' })
  }
  if (address !== undefined) {
    throw new CliError('usage', 'A webhook URL is a secret, so it cannot be an argument', {
      hint: `Run "muster notify add ${kind}" and paste it at the prompt, or pass it on standard input.`,
    })
  }
  const url = deps.terminal.isInteractive
    ? await deps.terminal.promptHidden('Webhook URL (hidden): ', deps.signal)
    : await readSecretLine(deps, '-', 'webhook URL')
  return url.reveal()
}

async function confirmChannel(deps: CliDeps, reference: string, code: string): Promise<ExitCode> {
  const { notifications, id } = await openChannel(deps, reference)
  const channel = await notifications.confirm(id, { code }, { signal: deps.signal })
  deps.terminal.print(`Notifications now go to ${printable(channel.label)}.`)
  deps.terminal.printJson({ channel })
  return EXIT.done
}

async function testChannel(deps: CliDeps, reference: string): Promise<ExitCode> {
  const { notifications, id } = await openChannel(deps, reference)
  return reportAttempt(deps, await notifications.test(id, { signal: deps.signal }))
}

async function removeChannel(deps: CliDeps, reference: string): Promise<ExitCode> {
  const { notifications, id, label } = await openChannel(deps, reference)
  await notifications.remove(id, { signal: deps.signal })
  deps.terminal.print(`Removed the channel to ${printable(label)}.`)
  deps.terminal.printJson({ channelId: id })
  return EXIT.done
}

/** @throws {CliError} not-delivered */
function reportAttempt({ terminal }: CliDeps, channel: NotificationChannel): ExitCode {
  const id = shortId(channel.id)
  const label = printable(channel.label)
  const error = channel.lastAttempt?.error
  if (error !== undefined) {
    throw new CliError('not-delivered', `Nothing was delivered to ${label}. ${printable(error)}`, {
      hint: `Retry with "muster notify test ${id}", or run "muster notify remove ${id}".`,
    })
  }
  terminal.print(
    channel.state === 'unconfirmed'
      ? `Sent a code to ${label}. Enter it with "muster notify add email ${quoteForDisplay(label)} --code CODE".`
      : `Sent a test to ${label}. Your notifications go there.`,
  )
  terminal.printJson({ channel })
  return EXIT.done
}

/** @throws {CliError} not-found, usage */
async function openChannel(deps: CliDeps, reference: string) {
  const { notifications } = await openServer(deps)
  const { items } = await notifications.list({ signal: deps.signal })
  const [first, second] = items.filter(
    ({ id, kind, label }) => [kind, label.toLowerCase()].includes(reference.toLowerCase()) || matchesId(id, reference),
  )
  const hint = 'Run "muster notify list", and specify the channel by its ID.'
  // Do not echo the argument: it may be the secret URL.
  if (first === undefined) throw new CliError('not-found', 'You have no such channel', { hint })
  if (second !== undefined) throw new CliError('usage', 'More than one channel matches', { hint })
  return { notifications, id: first.id, label: first.label }
}
