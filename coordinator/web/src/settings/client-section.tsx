import { Alert, Badge, Button, Group, Paper, Stack, Text, Title } from '@mantine/core'
import { formatKeyringPin } from '@muster/protocol/orders/keyring-pin.ts'
import { keysFingerprint } from '@muster/protocol/orders/keys-fingerprint.ts'
import type { Client } from '@muster/protocol/wire/accounts/keyring.ts'
import { IconKey } from '@tabler/icons-react'
import { useState } from 'react'
import { OwnLink } from '../orders/own-link.tsx'
import { type Owner, useOwner, useRemoveClient } from '../orders/owner-query.ts'
import { Dialog } from '../shell/dialog.tsx'
import { QueryView } from '../shell/query-view.tsx'
import { AgeText } from '../shell/time/age-text.tsx'
import { AdmitClient } from './admit-client.tsx'
import { CreateClientKey } from './create-client-key.tsx'
import { RecoverAccess } from './recover-access.tsx'
import { RemovalOutcome, RemoveClient } from './remove-client.tsx'
import { ClusterSync } from './sync-problems.tsx'

/** Section for the browsers and CLIs that the account's machines trust. */
export function ClientSection() {
  const owner = useOwner()
  return (
    <Paper component="section" withBorder p="md" aria-label="Who can change your machines" id="clients">
      <Stack>
        <Stack gap={2}>
          <Title order={2}>Who can change your machines</Title>
          <Text size="sm" c="dimmed">
            Machines and clusters accept changes only from browsers and CLIs that have one of these keys. A password
            alone is not enough.
          </Text>
        </Stack>
        <QueryView query={owner} what="list">
          {(self) =>
            self.isKnown ? (
              <>
                <AdmitClient owner={self} />
                <ClientList owner={self} />
                <CreateClientKey owner={self} />
              </>
            ) : (
              <>
                <Alert color="blue" variant="light" icon={<IconKey />} title="This browser is not linked yet">
                  <OwnLink owner={self} />
                </Alert>
                <RecoverAccess owner={self} />
              </>
            )
          }
        </QueryView>
      </Stack>
    </Paper>
  )
}

/** Lists the authorized browsers and CLIs, with a remove button for all but this one. */
function ClientList({ owner }: { readonly owner: Owner }) {
  const remove = useRemoveClient(owner)
  const [leaving, setLeaving] = useState<Client>()
  const close = () => setLeaving(undefined)
  const self = owner.client.party.keys.signing
  return (
    <Stack gap="xs">
      <ClusterSync owner={owner} />
      <RemovalOutcome owner={owner} remove={remove} />
      <Dialog isOpen={leaving !== undefined} onClose={close} title={`Remove ${leaving?.name ?? 'this device'}?`}>
        {leaving && <RemoveClient owner={owner} client={leaving} remove={remove} onClose={close} />}
      </Dialog>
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
                  {client.kind === 'file' && (
                    <Badge size="sm" variant="light" color="gray" tt="none">
                      unused linking file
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
                  onClick={() => {
                    remove.reset()
                    setLeaving(client)
                  }}
                >
                  Remove
                </Button>
              )}
            </Group>
          </Paper>
        ))}
      </Stack>
      <Text size="xs" c="dimmed">
        Fingerprint of these keys: <code>{keysFingerprint(owner.client.keyring().clients)}</code>
      </Text>
      <Text size="xs" c="dimmed" className="breakable">
        To make a cloud agent trust these keys, run on its host:{' '}
        <code>muster-cloud-agent trust {formatKeyringPin(owner.client.keyring())}</code>
      </Text>
    </Stack>
  )
}
