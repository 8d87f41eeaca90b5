import { Button, Text, TextInput } from '@mantine/core'
import { type ReactNode, useState } from 'react'
import { CancelOr, Form } from './form.tsx'
import { ProblemAlert } from './problem-alert.tsx'

interface TypedConfirmationProps {
  /** The text that the user must type. */
  readonly name: string
  readonly action: string
  readonly isPending: boolean
  /** Disables the button while another required field is empty. @default false */
  readonly isIncomplete?: boolean
  readonly error: unknown
  readonly onConfirm: () => void
  readonly onCancel: () => void
  readonly children: ReactNode
}

/** Confirms a destructive action by making the user type the resource's name. */
export function TypedConfirmation(props: TypedConfirmationProps) {
  const [typed, setTyped] = useState('')
  const isReady = typed.trim() === props.name && props.isIncomplete !== true
  const submit = () => {
    if (isReady) props.onConfirm()
  }
  return (
    <Form onSubmit={submit}>
      {props.children}
      {props.error !== null && props.error !== undefined && <ProblemAlert error={props.error} />}
      <TextInput
        label={
          <>
            Type{' '}
            <Text span fw={700} className="breakable">
              {props.name}
            </Text>{' '}
            to confirm
          </>
        }
        value={typed}
        onChange={(event) => setTyped(event.currentTarget.value)}
        autoComplete="off"
        data-autofocus
      />
      <CancelOr onCancel={props.onCancel}>
        <Button type="submit" color="red.9" loading={props.isPending} disabled={!isReady}>
          {props.action}
        </Button>
      </CancelOr>
    </Form>
  )
}
