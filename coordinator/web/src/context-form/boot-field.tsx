import { TextInput } from '@mantine/core'
import { setBootSetting } from '@muster/contexts/editing/edit-boot-block.ts'
import type { BootKey } from '@muster/contexts/userdata/boot/boot-keys.ts'
import { useState } from 'react'
import { INVALID_VALUE } from './option-field.tsx'
import { useTextField } from './use-text-field.ts'

interface BootFieldProps {
  readonly boot: BootKey
  readonly text: string
  readonly value: string | undefined
  readonly onChange: (text: string) => void
}

/** Field for one boot loader setting. */
export function BootField({ boot, text, value, onChange }: BootFieldProps) {
  const [isInvalid, setInvalid] = useState(false)
  const typed = useTextField(value ?? '', (input) => {
    const edited = setBootSetting(text, boot.key, input.trim() === '' ? undefined : input.trim())
    setInvalid(edited === undefined)
    if (edited !== undefined) onChange(edited)
  })
  return (
    <TextInput
      label={boot.key}
      description={boot.description}
      placeholder={boot.values}
      error={isInvalid ? INVALID_VALUE : undefined}
      {...typed}
    />
  )
}
