import { Button, NativeSelect, Text, TextInput } from '@mantine/core'
import { CHANNEL_KINDS, type ChannelKind } from '@muster/protocol/wire/accounts/notifications.ts'
import { useState } from 'react'
import { api } from '../api/api.ts'
import { CancelOr, Form } from '../shell/form.tsx'
import { ProblemAlert } from '../shell/problem-alert.tsx'
import { ShownOnce } from '../shell/shown-once.tsx'
import { KINDS } from './channel-kinds.ts'
import { useChannelChange } from './channel-queries.ts'

interface NewChannelFormProps {
  readonly canSendEmail: boolean
  readonly onClose: () => void
}

/** Form that adds a channel, and shows a webhook's signing secret once. */
export function NewChannelForm({ canSendEmail, onClose }: NewChannelFormProps) {
  const [kind, setKind] = useState<ChannelKind>(canSendEmail ? 'email' : 'slack')
  const [target, setTarget] = useState('')
  const add = useChannelChange(() => api.notifications.add({ kind, target }))
  if (add.data?.signingSecret !== undefined) {
    return (
      <ShownOnce
        secret={add.data.signingSecret}
        label="Signing secret"
        advice="Treat it like a password."
        onClose={onClose}
      >
        <Text size="sm" c="dimmed">
          Use it as the signing secret of any Standard Webhooks library to verify that a request comes from Muster.
        </Text>
      </ShownOnce>
    )
  }
  const submit = () => {
    add.mutate(undefined, { onSuccess: ({ signingSecret }) => signingSecret === undefined && onClose() })
  }
  return (
    <Form onSubmit={submit}>
      {add.error !== null && <ProblemAlert error={add.error} />}
      <NativeSelect
        label="Send to"
        description={canSendEmail ? undefined : 'Email is unavailable, because this coordinator has no mail server.'}
        data={CHANNEL_KINDS.map((value) => ({
          value,
          label: KINDS[value].name,
          disabled: value === 'email' && !canSendEmail,
        }))}
        value={kind}
        onChange={(event) => setKind(event.currentTarget.value as ChannelKind)}
      />
      <TextInput
        label={kind === 'email' ? 'Email address' : 'Webhook URL'}
        type={kind === 'email' ? 'email' : 'url'}
        autoComplete={kind === 'email' ? 'email' : 'off'}
        description={KINDS[kind].help}
        placeholder={KINDS[kind].example}
        value={target}
        onChange={(event) => setTarget(event.currentTarget.value)}
        data-autofocus
      />
      <CancelOr onCancel={onClose}>
        <Button type="submit" loading={add.isPending} disabled={target.trim() === ''}>
          {kind === 'email' ? 'Send code' : 'Add webhook'}
        </Button>
      </CancelOr>
    </Form>
  )
}
