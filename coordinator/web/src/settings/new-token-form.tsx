import { Button, Checkbox, Code, NativeSelect, Stack, Text, TextInput } from '@mantine/core'
import type { Scope } from '@muster/protocol/wire/accounts/accounts.ts'
import { useState } from 'react'
import { useCreateToken } from '../api/account-mutations.ts'
import { CancelOr, Form } from '../shell/form.tsx'
import { ProblemAlert } from '../shell/problem-alert.tsx'
import { ShownOnce } from '../shell/shown-once.tsx'

const LIFETIMES = [
  { value: '7', label: '7 days' },
  { value: '30', label: '30 days' },
  { value: '90', label: '90 days' },
  { value: '366', label: '1 year' },
]

/** Form that creates a token and shows it once. */
export function NewTokenForm({ onClose }: { readonly onClose: () => void }) {
  const [name, setName] = useState('')
  const [scopes, setScopes] = useState<string[]>(['contexts:read'])
  const [days, setDays] = useState('90')
  const create = useCreateToken()
  if (create.data !== undefined) return <IssuedTokenNote token={create.data.token} onClose={onClose} />

  const allowed = (Object.keys(SCOPE_LABELS) as Scope[]).filter((scope) => scopes.includes(scope))
  const isReady = name.trim() !== '' && allowed.length > 0
  const submit = () => {
    if (isReady) create.mutate({ name: name.trim(), scopes: allowed, expiresInDays: Number(days) })
  }
  return (
    <Form onSubmit={submit}>
      {create.error !== null && <ProblemAlert error={create.error} />}
      <TextInput
        label="Name"
        description="Describe what the token is for."
        value={name}
        maxLength={100}
        onChange={(event) => setName(event.currentTarget.value)}
        data-autofocus
      />
      <Checkbox.Group label="Scopes" value={scopes} onChange={setScopes}>
        <Stack gap="xs" mt={6}>
          {Object.entries(SCOPE_LABELS).map(([scope, label]) => (
            <Checkbox key={scope} value={scope} label={label} description={scope} />
          ))}
        </Stack>
      </Checkbox.Group>
      <NativeSelect
        label="Expires after"
        data={LIFETIMES}
        value={days}
        onChange={(event) => setDays(event.currentTarget.value)}
      />
      <CancelOr onCancel={onClose}>
        <Button type="submit" loading={create.isPending} disabled={!isReady}>
          Create token
        </Button>
      </CancelOr>
    </Form>
  )
}

/** Shows a new token once. */
function IssuedTokenNote({ token, onClose }: { readonly token: string; readonly onClose: () => void }) {
  return (
    <ShownOnce secret={token} label="Token" advice="Treat it like a password." onClose={onClose}>
      <Text size="sm" c="dimmed">
        Use it as <Code>Authorization: Bearer …</Code>
      </Text>
    </ShownOnce>
  )
}

/** Description of each scope. */
const SCOPE_LABELS: Readonly<Record<Scope, string>> = {
  'contexts:read': 'Read contexts',
  'contexts:write': 'Write and delete contexts',
  'machines:read': 'View machines',
  'machines:write': 'Rename and forget machines',
  'clusters:read': 'View clusters, cluster members and clouds',
  'clusters:write': 'Create, change and delete clusters and clouds',
  'pairings:claim': 'Pair machines',
  'events:read': 'Stream events',
  'groups:read': 'View groups and their members',
  'groups:write': 'Create, join and leave groups, and invite people',
  'administration:read': 'Operators: view the status of all accounts and machines',
  'administration:write': 'Operators: moderate market listings',
  'account:read': 'View your sign-in methods, sessions and tokens',
}
