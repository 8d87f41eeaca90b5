import { Button, Group, Paper, PasswordInput, Stack, Text, Title } from '@mantine/core'
import { useState } from 'react'
import { passwordProblem } from '../accounts/credentials.ts'
import { useChangePassword } from '../api/account-mutations.ts'
import { Form } from '../shell/form.tsx'
import { ProblemAlert } from '../shell/problem-alert.tsx'

const SHOW = { 'aria-label': 'Show password' }

/** Form that changes the password. */
export function PasswordSection() {
  const [current, setCurrent] = useState('')
  const [newPassword, setNewPassword] = useState('')
  const [isChecked, setChecked] = useState(false)
  const change = useChangePassword()
  const problems = {
    current: current === '' ? 'Enter your current password.' : undefined,
    newPassword: passwordProblem(newPassword),
  }

  const submit = () => {
    setChecked(true)
    if (problems.current !== undefined || problems.newPassword !== undefined) return
    const done = () => {
      setCurrent('')
      setNewPassword('')
      setChecked(false)
    }
    change.mutate({ currentPassword: current, newPassword }, { onSuccess: done })
  }

  return (
    <Paper component="section" withBorder p="md" aria-label="Password">
      <Form onSubmit={submit} noValidate>
        <Stack gap={2}>
          <Title order={2}>Password</Title>
          <Text size="sm" c="dimmed">
            Changing it signs out all other browsers. Tokens and machines keep working.
          </Text>
        </Stack>
        {change.error !== null && <ProblemAlert error={change.error} />}
        <PasswordInput
          label="Current password"
          autoComplete="current-password"
          value={current}
          error={isChecked ? problems.current : undefined}
          onChange={(event) => setCurrent(event.currentTarget.value)}
          visibilityToggleButtonProps={SHOW}
        />
        <PasswordInput
          label="New password"
          description="At least 10 characters. A few unrelated words are strong and easy to remember."
          autoComplete="new-password"
          value={newPassword}
          error={isChecked ? problems.newPassword : undefined}
          onChange={(event) => setNewPassword(event.currentTarget.value)}
          visibilityToggleButtonProps={SHOW}
        />
        <Group justify="flex-end">
          <Text size="sm" role="status" flex={1}>
            {change.isSuccess && 'Password changed. Other browsers have been signed out.'}
          </Text>
          <Button type="submit" loading={change.isPending}>
            Change password
          </Button>
        </Group>
      </Form>
    </Paper>
  )
}
