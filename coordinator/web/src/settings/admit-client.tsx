import { Alert, Button, Group, Stack, Text, TextInput } from '@mantine/core'
import { decodeLink, type NewcomerLink } from '@muster/protocol/orders/link.ts'
import { IconShieldExclamation } from '@tabler/icons-react'
import { useState } from 'react'
import { explainError } from '../api/explain-error.ts'
import { forgetLinkedClient, linkedClient } from '../orders/linked-client.ts'
import { type Owner, useAdmitClient } from '../orders/owner-query.ts'
import { ProblemAlert } from '../shell/problem-alert.tsx'

/** Authorizes a new browser or CLI from its link, which is either opened or pasted. */
export function AdmitClient({ owner }: { readonly owner: Owner }) {
  const [text, setText] = useState(linkedClient)
  const admit = useAdmitClient(owner)
  const read = readLink(text)
  const close = () => {
    forgetLinkedClient()
    setText('')
  }
  return (
    <Stack gap="sm">
      {admit.error !== null && <ProblemAlert error={admit.error} />}
      {read.newcomer === undefined ? (
        <TextInput
          label="Authorize another browser or CLI"
          description="Paste the link shown by that browser or CLI."
          value={text}
          error={read.problem}
          autoComplete="off"
          onChange={(event) => setText(event.currentTarget.value)}
        />
      ) : (
        <Alert
          color="yellow"
          variant="light"
          icon={<IconShieldExclamation />}
          title={`Allow “${read.newcomer.name}” to manage your machines?`}
        >
          <Text size="sm" mb="sm">
            It will be able to change all your machines and clusters, and to read their secrets. Only continue if you
            created this link yourself.
          </Text>
          <Group gap="xs">
            <Button
              size="xs"
              loading={admit.isPending}
              onClick={() => read.newcomer !== undefined && admit.mutate(read.newcomer, { onSuccess: close })}
            >
              Authorize
            </Button>
            <Button size="xs" variant="default" onClick={close}>
              Cancel
            </Button>
          </Group>
        </Alert>
      )}
      <Text size="sm" role="status">
        {admit.isSuccess && 'Your machines now trust this device.'}
      </Text>
    </Stack>
  )
}

function readLink(text: string): { readonly newcomer?: NewcomerLink; readonly problem?: string } {
  if (text.trim() === '') return {}
  try {
    return { newcomer: decodeLink(text.slice(text.lastIndexOf('=') + 1).trim()) }
  } catch (error) {
    const { title, detail = title } = explainError(error)
    return { problem: detail }
  }
}
