import { Alert, Button, Stack, Text } from '@mantine/core'
import type { UnsignedVersion } from '@muster/clusters/deploy/hand-joined.ts'
import type { Cluster } from '@muster/protocol/wire/clusters/clusters.ts'
import { IconSignature } from '@tabler/icons-react'
import { useSignVersion, useUnsignedVersion } from '../../api/cluster-mutations.ts'
import { DifferenceList } from '../../shell/difference-list.tsx'
import { ProblemAlert } from '../../shell/problem-alert.tsx'

/** Shows what the owner approves by signing a saved definition. */
export function UnsignedChanges({ unsigned: { saved, current, changes } }: { readonly unsigned: UnsignedVersion }) {
  if (changes.length === 0) return null
  return (
    <>
      <Text size="sm">
        {current.active === undefined
          ? `Version ${saved.version} of the definition lets the following run on your machines:`
          : `Your machines follow version ${current.active.signed.version}. Version ${saved.version} changes the following:`}
      </Text>
      <DifferenceList differences={changes} />
    </>
  )
}

/** Marks a saved definition as unsigned when no machine is admitted, so that `UnsignedVersionNotice` is not shown. */
export function UnsignedVersionNote({ cluster }: { readonly cluster: Cluster }) {
  const signed = useUnsignedVersion(cluster).data?.current.active?.signed
  if (signed === undefined || signed.admissions.length > 0) return null
  return (
    <Alert color="yellow" variant="light" icon={<IconSignature />} title="This version is not signed">
      You last signed version {signed.version}. You review the changes when you deploy the cluster or authorize a
      machine.
    </Alert>
  )
}

/** Offers to apply a saved definition to the machines that were joined by hand. */
export function UnsignedVersionNotice({ cluster }: { readonly cluster: Cluster }) {
  const { data: unsigned } = useUnsignedVersion(cluster)
  const sign = useSignVersion()
  if (!unsigned?.current.active?.signed.admissions.length) return null
  return (
    <Alert color="yellow" variant="light" icon={<IconSignature />} title="A saved version has not been applied">
      <Stack gap="sm" align="flex-start">
        <UnsignedChanges unsigned={unsigned} />
        {sign.error !== null && <ProblemAlert error={sign.error} />}
        <Button loading={sign.isPending} onClick={() => sign.mutate(unsigned)}>
          Apply version {cluster.version}
        </Button>
      </Stack>
    </Alert>
  )
}
