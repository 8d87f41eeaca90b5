import { Button, Code, Divider, Stack, Text, TextInput } from '@mantine/core'
import { useDisclosure } from '@mantine/hooks'
import { isLoopback, splitPinnedUrl } from '@muster/protocol/api/pinned-url.ts'
import { IconPlus } from '@tabler/icons-react'
import { useQuery } from '@tanstack/react-query'
import { useState } from 'react'
import { useAddCloud } from '../api/cloud-mutations.ts'
import { metaQuery } from '../api/queries.ts'
import { InstallCommand } from '../install/install-command.tsx'
import { Command } from '../shell/command.tsx'
import { Dialog } from '../shell/dialog.tsx'
import { CancelOr, Form } from '../shell/form.tsx'
import { HelpLink } from '../shell/help-link.tsx'
import { ProblemAlert } from '../shell/problem-alert.tsx'
import { cloudNameProblem } from './cloud-name-problem.ts'
import { EnrollmentView } from './enrollment-view.tsx'

/** Button and dialog that register a cloud and wait for its agent. The token is discarded when the dialog closes. */
export function AddCloud() {
  const [isOpen, dialog] = useDisclosure(false)
  const add = useAddCloud()
  const close = () => {
    dialog.close()
    add.reset()
  }
  return (
    <>
      <Button leftSection={<IconPlus size={18} />} onClick={dialog.open}>
        Add a cloud
      </Button>
      <Dialog
        isOpen={isOpen}
        onClose={close}
        title={add.data === undefined ? 'Add a cloud' : `Start the agent for ${add.data.cloud.name}`}
        size="xl"
      >
        {add.data === undefined ? (
          <Stack>
            <UpCommand />
            <Divider label="Or install an agent yourself" />
            <NameForm isPending={add.isPending} error={add.error} onSubmit={add.mutate} onCancel={close} />
          </Stack>
        ) : (
          <EnrollmentView enrollment={add.data} onClose={close} />
        )}
      </Dialog>
    </>
  )
}

function UpCommand() {
  const url = useQuery(metaQuery).data?.url ?? window.location.origin
  const isOnGateway = splitPinnedUrl(url) !== undefined
  return (
    <Stack gap="xs">
      <Text size="sm">
        Run this on the computer that has your cloud credentials. It shows what it will create and what that costs, and
        then sets up a small gateway VM and {isOnGateway ? 'extends your cluster to that cloud' : 'a Slurm cluster'}.{' '}
        <HelpLink document="guides/compute/gateway" about="gateways" />
      </Text>
      <Command text={isOnGateway ? 'muster up --add-cloud NAME' : 'muster up --cloud NAME'} />
      <Text size="sm" c="dimmed">
        <Code>NAME</Code> is what the cloud’s own client calls your account, such as an AWS profile.{' '}
        {isLoopback(url) ? (
          <>
            A gateway cannot reach this coordinator, so run <Code>muster logout</Code> first. The gateway then runs its
            own.
          </>
        ) : (
          !isOnGateway && (
            <>
              Sign in first with <Code>muster login --server {url}</Code>.
            </>
          )
        )}
      </Text>
      {!isOnGateway && <InstallCommand installer="cli" lead="If you don’t have the CLI yet:" />}
    </Stack>
  )
}

interface NameFormProps {
  readonly isPending: boolean
  readonly error: Error | null
  readonly onSubmit: (name: string) => void
  readonly onCancel: () => void
}

function NameForm({ isPending, error, onSubmit, onCancel }: NameFormProps) {
  const [name, setName] = useState('')
  const problem = cloudNameProblem(name)
  const submit = () => {
    if (problem === undefined) onSubmit(name)
  }
  return (
    <Form onSubmit={submit}>
      {error !== null && <ProblemAlert error={error} />}
      <TextInput
        label="Name"
        description="Used in cluster definitions, for example cern or my-laptop. It cannot be changed later."
        value={name}
        error={name === '' ? undefined : problem}
        onChange={(event) => setName(event.currentTarget.value.trim())}
        autoComplete="off"
        autoCapitalize="none"
        data-autofocus
      />
      <Text size="sm" c="dimmed">
        Next, you get an enrollment token for the agent. You configure the provider and credentials on the agent’s host.
        Credentials are never sent to the coordinator.
      </Text>
      <CancelOr onCancel={onCancel}>
        <Button type="submit" loading={isPending} disabled={problem !== undefined}>
          Add cloud
        </Button>
      </CancelOr>
    </Form>
  )
}
