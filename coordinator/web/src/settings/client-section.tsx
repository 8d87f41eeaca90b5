import { Alert, Badge, Button, Code, CopyButton, Group, Paper, Stack, Text, Title } from '@mantine/core'
import type { SyncResult } from '@muster/clusters/deploy/access-lists.ts'
import { formatKeyringPin } from '@muster/protocol/orders/keyring-pin.ts'
import { keysFingerprint } from '@muster/protocol/orders/keys-fingerprint.ts'
import type { Client } from '@muster/protocol/wire/accounts/keyring.ts'
import { IconKey } from '@tabler/icons-react'
import { useQueryClient } from '@tanstack/react-query'
import { useState } from 'react'
import { linkOf } from '../orders/linked-client.ts'
import { type Owner, useClusterSync, useOwner, useRemoveClient } from '../orders/owner-query.ts'
import { Dialog } from '../shell/dialog.tsx'
import { ProblemAlert } from '../shell/problem-alert.tsx'
import { QueryView } from '../shell/query-view.tsx'
import { AgeText } from '../shell/time/age-text.tsx'
import { AdmitClient } from './admit-client.tsx'
import { CreateClientKey } from './create-client-key.tsx'
import { RecoverAccess } from './recover-access.tsx'
import { RemoveClient } from './remove-client.tsx'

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
                <OwnLink owner={self} />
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
  const sync = useClusterSync(owner)
  const [leaving, setLeaving] = useState<Client>()
  const close = () => setLeaving(undefined)
  const self = owner.client.party.keys.signing
  return (
    <Stack gap="xs">
      {sync.error !== null && <ProblemAlert error={sync.error} title="Your clusters were not updated" />}
      <SyncProblems results={sync.data} />
      <SyncProblems results={remove.data} />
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
      <Text size="sm" role="status">
        {remove.isSuccess && 'Your machines no longer trust this device.'}
      </Text>
    </Stack>
  )
}

/** Shows an unauthorized browser the link that authorizes it. */
function OwnLink({ owner }: { readonly owner: Owner }) {
  const queries = useQueryClient()
  const link = linkOf(owner.client.link())
  return (
    <Alert color="blue" variant="light" icon={<IconKey />} title="This browser is not linked yet">
      <Stack gap="xs">
        <Text size="sm">
          Open this link in a browser that is already linked, or run <Code>muster device link LINK</Code> in a linked
          CLI. The link contains no secrets, but do not share it.
        </Text>
        <Code block className="breakable" style={{ whiteSpace: 'pre-wrap' }} aria-label="Link" tabIndex={0}>
          {link}
        </Code>
        <Group gap="xs">
          <CopyButton value={link}>
            {({ copied, copy }) => (
              <Button size="xs" onClick={copy}>
                {copied ? 'Copied' : 'Copy link'}
              </Button>
            )}
          </CopyButton>
          <Button size="xs" variant="default" onClick={() => void queries.invalidateQueries({ queryKey: ['keyring'] })}>
            Check again
          </Button>
        </Group>
      </Stack>
    </Alert>
  )
}

/** Shows the clusters or access lists that could not be signed again. */
function SyncProblems({ results = [] }: { readonly results: readonly SyncResult[] | undefined }) {
  return results.map(
    ({ name, error }) => error && <ProblemAlert key={name} error={error} title={`${name} was not updated`} />,
  )
}
