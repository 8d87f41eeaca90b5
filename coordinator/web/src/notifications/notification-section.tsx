import { Button, Group, Paper, Stack, Text, Title } from '@mantine/core'
import { useDisclosure } from '@mantine/hooks'
import { IconPlus } from '@tabler/icons-react'
import { useQuery } from '@tanstack/react-query'
import { Dialog } from '../shell/dialog.tsx'
import { HelpLink } from '../shell/help-link.tsx'
import { QueryView } from '../shell/query-view.tsx'
import { isStale, StaleNote } from '../shell/stale-note.tsx'
import { ChannelCard } from './channel-card.tsx'
import { channelsQuery } from './channel-queries.ts'
import { NewChannelForm } from './new-channel-form.tsx'

/** Settings section for the account's notification channels. */
export function NotificationSection() {
  const channels = useQuery(channelsQuery)
  const [isOpen, dialog] = useDisclosure(false)
  return (
    <Paper component="section" withBorder p="md" aria-label="Notifications">
      <Stack>
        <Group justify="space-between" align="flex-start">
          <Stack gap={2} flex="1 1 260px">
            <Title order={2}>Notifications</Title>
            <Text size="sm" c="dimmed">
              Get a message when a cluster or cloud needs attention, a volume fills up, or a budget or end date is near.{' '}
              <HelpLink document="guides/clusters/notifications" about="notifications" />
            </Text>
          </Stack>
          <Button leftSection={<IconPlus size={16} />} onClick={dialog.open} disabled={channels.data === undefined}>
            Add channel
          </Button>
        </Group>
        <StaleNote query={channels} />
        <QueryView query={channels} what="notification channels">
          {({ items }) =>
            items.length === 0 ? (
              <Text c="dimmed">You get no notifications yet.</Text>
            ) : (
              <Stack
                gap="xs"
                component="ul"
                p={0}
                m={0}
                style={{ listStyle: 'none' }}
                aria-label="Channels"
                data-stale={isStale(channels) || undefined}
              >
                {items.map((channel) => (
                  <ChannelCard key={channel.id} channel={channel} />
                ))}
              </Stack>
            )
          }
        </QueryView>
      </Stack>
      <Dialog isOpen={isOpen} onClose={dialog.close} title="Add a notification channel">
        <NewChannelForm canSendEmail={channels.data?.canSendEmail === true} onClose={dialog.close} />
      </Dialog>
    </Paper>
  )
}
