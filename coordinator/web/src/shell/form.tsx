import { Button, Group, Stack, type StackProps } from '@mantine/core'
import type { FormEvent, ReactNode } from 'react'

interface FormProps extends Pick<StackProps, 'gap' | 'maw'> {
  readonly onSubmit: () => void
  readonly noValidate?: boolean
  readonly children: ReactNode
}

/** A form whose fields are stacked. Submitting it does not load another page. */
export function Form({ onSubmit, noValidate, ...stack }: FormProps) {
  const submit = (event: FormEvent) => {
    event.preventDefault()
    onSubmit()
  }
  return (
    <form onSubmit={submit} noValidate={noValidate}>
      <Stack {...stack} />
    </form>
  )
}

/** The last row of a form or dialog: Cancel, followed by the given buttons. */
export function CancelOr({ onCancel, children }: { readonly onCancel: () => void; readonly children: ReactNode }) {
  return (
    <Group justify="flex-end">
      <Button variant="default" onClick={onCancel}>
        Cancel
      </Button>
      {children}
    </Group>
  )
}
