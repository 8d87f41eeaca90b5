import { Alert, Button, Group, PasswordInput, Text } from '@mantine/core'
import { IconLock } from '@tabler/icons-react'
import { useMutation } from '@tanstack/react-query'
import { useState } from 'react'
import { Form } from '../shell/form.tsx'
import { ProblemAlert } from '../shell/problem-alert.tsx'
import { rememberOpened } from './opened-texts.ts'
import { openText } from './sealer.ts'

interface UnsealFormProps {
  readonly sealed: string
  readonly digest: string
  readonly version: number
  /** Name of the context, for pages that involve several. */
  readonly name?: string
}

/** Notice that a version is sealed, with a passphrase form that unseals it in this browser. */
export function UnsealForm({ sealed, digest, version, name }: UnsealFormProps) {
  const [passphrase, setPassphrase] = useState('')
  const opening = useMutation({
    mutationFn: () => openText(sealed, passphrase),
    onSuccess: (text) => rememberOpened(digest, text),
  })
  const submit = () => {
    if (passphrase !== '') opening.mutate()
  }
  return (
    <Alert
      color="violet"
      variant="light"
      icon={<IconLock />}
      title={`${name === undefined ? 'Version' : `${name}, version`} ${version} is sealed`}
    >
      <Form onSubmit={submit} gap="sm" maw={460}>
        <Text size="sm">
          The coordinator has only the encrypted text. The text is unsealed in this browser and stays readable until you
          close the page. Your passphrase is never sent.
        </Text>
        {opening.error !== null && <ProblemAlert error={opening.error} />}
        <PasswordInput
          label="Passphrase"
          name="open-passphrase"
          autoComplete="off"
          value={passphrase}
          onChange={(event) => setPassphrase(event.currentTarget.value)}
          visibilityToggleButtonProps={{ 'aria-label': 'Show passphrase' }}
        />
        <Group>
          <Button type="submit" loading={opening.isPending} disabled={passphrase === ''}>
            Unseal
          </Button>
        </Group>
      </Form>
    </Alert>
  )
}
