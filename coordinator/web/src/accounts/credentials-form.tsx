import { Button, PasswordInput, TextInput } from '@mantine/core'
import { useState } from 'react'
import { Form } from '../shell/form.tsx'
import { ProblemAlert } from '../shell/problem-alert.tsx'
import { loginProblem, passwordProblem } from './credentials.ts'

interface CredentialsFormProps {
  readonly action: string
  readonly isNew: boolean
  readonly isPending: boolean
  readonly error: unknown
  readonly onSubmit: (credentials: { login: string; password: string }) => void
}

/**
 * Username and password form. New credentials are validated in the browser first, so errors appear next to the field.
 */
export function CredentialsForm({ action, isNew, isPending, error, onSubmit }: CredentialsFormProps) {
  const [login, setLogin] = useState('')
  const [password, setPassword] = useState('')
  const [isChecked, setChecked] = useState(false)
  const name = login.trim().toLowerCase()
  const problems = isNew
    ? { login: loginProblem(name), password: passwordProblem(password) }
    : {
        login: name === '' ? 'Enter your username.' : undefined,
        password: password === '' ? 'Enter your password.' : undefined,
      }

  const submit = () => {
    setChecked(true)
    if (problems.login === undefined && problems.password === undefined) onSubmit({ login: name, password })
  }

  return (
    <Form onSubmit={submit} noValidate>
      {error !== null && error !== undefined && <ProblemAlert error={error} />}
      <TextInput
        label="Username"
        description={
          isNew ? 'Lowercase letters, digits, dots, dashes and underscores, starting with a letter.' : undefined
        }
        name="login"
        autoComplete="username"
        autoCapitalize="none"
        spellCheck={false}
        autoFocus
        value={login}
        error={isChecked ? problems.login : undefined}
        onChange={(event) => setLogin(event.currentTarget.value)}
      />
      <PasswordInput
        label="Password"
        description={
          isNew ? 'At least 10 characters. A few unrelated words are strong and easy to remember.' : undefined
        }
        name="password"
        autoComplete={isNew ? 'new-password' : 'current-password'}
        value={password}
        error={isChecked ? problems.password : undefined}
        onChange={(event) => setPassword(event.currentTarget.value)}
        visibilityToggleButtonProps={{ 'aria-label': 'Show password' }}
      />
      <Button type="submit" loading={isPending} fullWidth>
        {action}
      </Button>
    </Form>
  )
}
