import { Badge, Button, Group, Paper, Stack, Text } from '@mantine/core'
import { type Owner, useRemoveClient } from '../orders/owner-query.ts'
import { AgeText } from '../shell/age-text.tsx'
import { ProblemAlert } from '../shell/problem-alert.tsx'

/** Known browsers and command lines, with the button that removes each of the others. */
export function ClientList({ owner }: { readonly owner: Owner }) {
  const remove = useRemoveClient(owner)
  const self = owner.client.party.keys.signing
  return (
    <Stack gap="xs">
      {remove.error !== null && <ProblemAlert error={remove.error} />}
      <Stack gap="xs" component="ul" p={0} m={0} style={{ listStyle: 'none' }} aria-label="Authorized clients">
        {owner.client.keyring().clients.map((client) => (
          <Paper component="li" key={client.signing} withBorder p="sm">
            <Group justify="space-between">
              <Stack gap={4} flex="1 1 240px">
                <Group gap="xs">
                  <Text fw={600} className="breakable">
                    {client.name}
                  </Text>
                  {client.signing === self && (
                    <Badge size="sm" variant="light" tt="none">
                      this browser
                    </Badge>
                  )}
                </Group>
                <Text size="xs" c="dimmed" component="div">
                  Added <AgeText at={client.addedAt} />, key {client.signing.slice(0, 8)}
                </Text>
              </Stack>
              {client.signing !== self && (
                <Button
                  size="xs"
                  variant="light"
                  color="red"
                  aria-label={`Remove ${client.name}`}
                  loading={remove.isPending && remove.variables === client.signing}
                  onClick={() => remove.mutate(client.signing)}
                >
                  Remove
                </Button>
              )}
            </Group>
          </Paper>
        ))}
      </Stack>
      <Text size="sm" role="status">
        {remove.isSuccess && 'Your machines no longer trust this client.'}
      </Text>
    </Stack>
  )
}
