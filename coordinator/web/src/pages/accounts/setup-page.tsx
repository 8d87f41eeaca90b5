import { useLocation, useNavigate } from '@tanstack/react-router'
import { CredentialsForm } from '../../accounts/credentials-form.tsx'
import { useSignUp } from '../../api/account-mutations.ts'
import { PlainFrame } from '../../shell/frame/plain-frame.tsx'

/** `/setup#TOKEN`: the link that a coordinator prints until it has an operator. */
export function SetupPage() {
  const { hash: setupToken } = useLocation()
  const navigate = useNavigate()
  const signUp = useSignUp()
  const onSuccess = () => void navigate({ to: '/install', replace: true })
  return (
    <PlainFrame title="Set up Muster" lead="Create the operator’s account. You can invite everyone else afterward.">
      <CredentialsForm
        action="Create account"
        isNew
        isPending={signUp.isPending}
        error={signUp.error}
        onSubmit={(credentials) => signUp.mutate({ ...credentials, setupToken }, { onSuccess })}
      />
    </PlainFrame>
  )
}
