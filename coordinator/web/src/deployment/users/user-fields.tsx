import { Textarea, TextInput } from '@mantine/core'
import { keyProblem } from '@muster/clusters/definition/validate-users.ts'

/** A user's name and keys, as typed. */
export interface UserInput {
  readonly name: string
  /** One public key per line. */
  readonly keys: string
}

/** Parses the fields. `user` is undefined while one is empty or invalid. */
export function parseUserInput(input: UserInput) {
  const name = input.name.trim()
  const keys = input.keys.split('\n').flatMap((line) => line.trim() || [])
  const [keysError] = keys.flatMap((key) => keyProblem(key)?.message ?? [])
  const isComplete = name !== '' && keys.length > 0 && keysError === undefined
  return { user: isComplete ? { name, keys } : undefined, keys, keysError, hasKeys: keys.length > 0 }
}

interface UserFieldsProps {
  readonly value: UserInput
  readonly nameError?: string | undefined
  readonly onChange: (value: UserInput) => void
}

/** The fields for a user's name and public keys. */
export function UserFields({ value, nameError, onChange }: UserFieldsProps) {
  const { keysError, hasKeys } = parseUserInput(value)
  return (
    <>
      <TextInput
        label="User name"
        value={value.name}
        error={hasKeys && value.name.trim() === '' ? 'Enter a user name' : nameError}
        maxLength={32}
        autoCapitalize="none"
        spellCheck={false}
        onChange={({ currentTarget }) => onChange({ ...value, name: currentTarget.value })}
      />
      <Textarea
        label="Public ssh keys"
        description="One per line, such as the content of ~/.ssh/id_ed25519.pub"
        value={value.keys}
        error={keysError}
        rows={3}
        spellCheck={false}
        onChange={({ currentTarget }) => onChange({ ...value, keys: currentTarget.value })}
      />
    </>
  )
}
