import { printable, shorten } from '@muster/protocol/encoding/printable.ts'
import type { ChannelKind } from '@muster/protocol/wire/accounts/notifications.ts'
import type { Alert } from './alerts.ts'
import type { AlertSummary, Digest } from './track-alerts.ts'

/** One alert in a message. Webhooks receive it in this shape. */
export interface MessageItem extends AlertSummary, Partial<Pick<Alert, 'details' | 'nextStep'>> {
  readonly status: 'firing' | 'resolved'
  readonly url: string | undefined
}

/** A notification, before it is formatted for its channel. */
export interface Message {
  /** The same in every attempt, so that receivers can discard a duplicate. */
  readonly id: string
  /** When it was created, in RFC 3339. */
  readonly at: string
  readonly type: 'alerts.changed' | 'channel.test' | 'channel.confirmation'
  readonly title: string
  readonly alerts: readonly MessageItem[]
  /** The closing paragraphs. */
  readonly note: string
}

/** What a message says. */
export type MessageContent = Omit<Message, 'id' | 'at'>

/** Maximum number of alerts that mail and chat spell out. A `webhook` gets them all. */
const MAX_LISTED = 10
const MAX_DETAIL_LENGTH = 400
/** Mattermost's limit is 16,383 characters. */
const MAX_CHAT_LENGTH = 16_000

/** @param origin - of the web pages; undefined on a gateway, whose pages are reached through ssh */
export function digestContent({ firing, resolved }: Digest, origin: string | undefined): MessageContent {
  const clean = (text: string) => shorten(printable(text.replaceAll(/\s+/g, ' ')), MAX_DETAIL_LENGTH).toWellFormed()
  const urlOf = ({ kind, id }: Alert['subject']) =>
    origin && (kind === 'token' ? `${origin}/settings` : `${origin}/${kind}s/${id}`)
  const alerts = [
    ...firing.map(
      ({ type, subject, severity, title, details, nextStep }): MessageItem => ({
        status: 'firing',
        type,
        subject,
        severity,
        title,
        details: details.map(clean),
        nextStep: { ...nextStep, text: clean(nextStep.text) },
        url: urlOf(subject),
      }),
    ),
    ...resolved.map(
      (alert): MessageItem => ({
        ...alert,
        status: 'resolved',
        title: `Resolved: ${alert.title}`,
        url: urlOf(alert.subject),
      }),
    ),
  ]
  const more = alerts.length > 1 ? ` (and ${alerts.length - 1} more)` : ''
  return { type: 'alerts.changed', title: `${alerts[0]?.title}${more}`, alerts, note: settingsNote(origin) }
}

/** The message behind "Send a test". */
export function testContent(origin: string | undefined): MessageContent {
  const note = `This is a test from Muster. You will be notified here when a cluster or cloud needs attention.\n\n${settingsNote(origin)}`
  return { type: 'channel.test', title: 'Test notification', alerts: [], note }
}

/** The only mail that an unconfirmed address gets. It contains no text that a user has chosen. */
export function confirmationContent(code: string, origin: string | undefined): MessageContent {
  const note = [
    `Your confirmation code is ${code}. It expires in one hour.`,
    `To get Muster's notifications at this address, enter it in your settings${origin === undefined ? '.' : `:\n${origin}/settings`}`,
    'If you did not request this, ignore this email and do not share the code.',
  ].join('\n\n')
  return { type: 'channel.confirmation', title: 'Confirm your email address', alerts: [], note }
}

function settingsNote(origin: string | undefined): string {
  return origin === undefined
    ? 'Run "muster open" to see your clusters and notification settings.'
    : `Notification settings: ${origin}/settings`
}

interface Markup {
  heading(text: string): string
  /** Renders untrusted text so that it cannot mention people or disguise a link. */
  quote(text: string): string
  command(text: string): string
}

const PLAIN: Markup = { heading: (text) => text, quote: (text) => text, command: (text) => `  ${text}` }

/** @see https://api.slack.com/reference/surfaces/formatting#escaping */
const SLACK: Markup = {
  heading: (text) => `*${text}*`,
  quote: (text) => text.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;'),
  command: (text) => `\`${text}\``,
}

/** Mattermost translates Slack's `<…>` and always links mentions, which a zero-width space prevents. */
const MATTERMOST: Markup = {
  heading: (text) => `**${text}**`,
  quote: (text) => SLACK.quote(text.replaceAll(/[\\`*_[\]#~|]/g, '\\$&')).replaceAll('@', '@\u200b'),
  command: SLACK.command,
}

/** Formats a message as text, by default for mail. */
export function formatText({ alerts, note }: Message, { heading, quote, command }: Markup = PLAIN): string {
  const listed = alerts
    .slice(0, MAX_LISTED)
    .map(({ title, details = [], nextStep, url }) =>
      [
        heading(title),
        ...details.map((detail) => `- ${quote(detail)}`),
        ...(nextStep === undefined ? [] : ['', `Next step: ${quote(nextStep.text)}`]),
        ...(nextStep?.command === undefined ? [] : [command(nextStep.command)]),
        ...(url === undefined ? [] : ['', url]),
      ].join('\n'),
    )
  const rest = alerts.slice(MAX_LISTED).map(({ title }) => `- ${title}`)
  return [...listed, ...(rest.length === 0 ? [] : [['Also:', ...rest].join('\n')]), note].join('\n\n\n')
}

/** Formats the JSON body of a webhook request. */
export function formatPayload(kind: Exclude<ChannelKind, 'email'>, message: Message): string {
  const { type, at, title, alerts } = message
  if (kind === 'webhook') return JSON.stringify({ type, timestamp: at, data: { title, alerts } })
  return JSON.stringify({ text: shorten(formatText(message, kind === 'slack' ? SLACK : MATTERMOST), MAX_CHAT_LENGTH) })
}
