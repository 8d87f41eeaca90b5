import type { ChannelKind } from '@muster/protocol/wire/accounts/notifications.ts'

/** The name of each kind of channel, and help for entering its target. */
export const KINDS: Readonly<Record<ChannelKind, Readonly<Record<'name' | 'help' | 'example', string>>>> = {
  email: { name: 'Email', help: 'You will get a code to confirm the address.', example: 'ada@example.org' },
  slack: {
    name: 'Slack',
    help: 'Create an incoming webhook in your Slack app, and paste its URL.',
    example: 'https://hooks.slack.com/services/…',
  },
  mattermost: {
    name: 'Mattermost',
    help: 'Create one under Integrations > Incoming Webhooks, and paste its URL.',
    example: 'https://mattermost.example.org/hooks/…',
  },
  webhook: { name: 'Webhook', help: 'Muster posts signed JSON to this URL.', example: 'https://example.org/muster' },
}
