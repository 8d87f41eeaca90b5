import { Button, List, PasswordInput, Progress, Stack, Text } from '@mantine/core'
import { useMutation } from '@tanstack/react-query'
import { useEffect, useState } from 'react'
import { Dialog } from '../shell/dialog.tsx'
import { CancelOr, Form } from '../shell/form.tsx'
import { ProblemAlert } from '../shell/problem-alert.tsx'
import { estimateStrength } from './passphrase-strength.ts'
import { fetchSealer, sealText } from './sealer.ts'

interface SealDialogProps {
  readonly isOpen: boolean
  readonly onClose: () => void
  readonly text: string
  /** Number of the new sealed version. */
  readonly version: number
  /** Earlier versions that the coordinator can read. */
  readonly plainVersions: readonly number[]
  /** Saves the sealed text. The dialog shows any error. */
  readonly onSealed: (sealed: string) => Promise<unknown>
}

const COLORS = ['red', 'orange', 'yellow', 'teal'] as const

/** Prompts for a passphrase and its confirmation, seals the text in a worker, and passes the result to `onSealed`. */
export function SealDialog(props: SealDialogProps) {
  // The dialog is mounted with its editor, long before it opens.
  useEffect(() => void fetchSealer(), [])
  return (
    <Dialog isOpen={props.isOpen} onClose={props.onClose} title={`Seal as version ${props.version}`}>
      <SealForm {...props} />
    </Dialog>
  )
}

function SealForm({ text, version, plainVersions, onSealed, onClose }: SealDialogProps) {
  const [passphrase, setPassphrase] = useState('')
  const [repeated, setRepeated] = useState('')
  const [isChecked, setChecked] = useState(false)
  const sealing = useMutation({
    mutationFn: async () => onSealed(await sealText(text, passphrase)),
    onSuccess: onClose,
  })
  const strength = estimateStrength(passphrase)
  const isSame = passphrase === repeated
  const submit = () => {
    setChecked(true)
    if (strength.level > 0 && isSame) sealing.mutate()
  }
  return (
    <Form onSubmit={submit} noValidate>
      <VisibilityNote plainVersions={plainVersions} />
      {sealing.error !== null && <ProblemAlert error={sealing.error} />}
      <PasswordInput
        label="Passphrase"
        name="seal-passphrase"
        autoComplete="new-password"
        value={passphrase}
        error={isChecked && strength.level === 0 ? strength.message : undefined}
        onChange={(event) => setPassphrase(event.currentTarget.value)}
        visibilityToggleButtonProps={{ 'aria-label': 'Show passphrase' }}
        data-autofocus
      />
      {passphrase !== '' && (
        <Stack gap={4} aria-live="polite">
          <Progress value={strength.level * 33 + 1} color={COLORS[strength.level]} size="sm" aria-label="Strength" />
          <Text size="sm">{strength.message}</Text>
        </Stack>
      )}
      <PasswordInput
        label="Confirm passphrase"
        name="seal-passphrase-again"
        autoComplete="new-password"
        value={repeated}
        error={isChecked && !isSame ? 'Passphrases do not match.' : undefined}
        onChange={(event) => setRepeated(event.currentTarget.value)}
        visibilityToggleButtonProps={{ 'aria-label': 'Show confirmation' }}
      />
      <Text size="sm" fw={600}>
        A lost passphrase cannot be recovered.
      </Text>
      <CancelOr onCancel={onClose}>
        <Button type="submit" loading={sealing.isPending}>
          Seal and save version {version}
        </Button>
      </CancelOr>
    </Form>
  )
}

function VisibilityNote({ plainVersions }: { readonly plainVersions: readonly number[] }) {
  return (
    <Stack gap={6}>
      <Text size="sm">
        The text is encrypted in this browser before it is sent. You unseal it with the passphrase, here or in the CLI.
        Machines receive it over a channel that the coordinator cannot read.
      </Text>
      <List size="sm" spacing={4}>
        <List.Item>
          The coordinator <b>can</b> see the version’s name, description, note, size and time, and which machines use
          it.
        </List.Item>
        <List.Item>
          It <b>cannot</b> see the text, any passwords in it, or the passphrase.
        </List.Item>
        {plainVersions.length > 0 && (
          <List.Item>
            {plainVersions.length === 1
              ? `Version ${plainVersions[0]} stays readable to the coordinator. Change any passwords in it.`
              : `Versions ${plainVersions.join(', ')} stay readable to the coordinator. Change any passwords in them.`}
          </List.Item>
        )}
      </List>
    </Stack>
  )
}
