/**
 * The differences from a release's schemas that harm nobody, by release and reason. A test with a sample must show that
 * the data still opens. A reason never excuses a loss.
 */
export const EXCEPTIONS: Readonly<Record<string, Readonly<Record<string, readonly string[]>>>> = {
  '0.4.0': {
    "The format's `convert` supplies the current form": [
      'vm-agent/past-runs: [].declared is required',
      'jobs/run-record: .unrecorded is required',
      'jobs/upload: .project is required',
      'jobs/upload: .outside is required',
      'jobs/upload: .readOnly is required',
      'jobs/upload: .accept is required',
      'jobs/upload: .hasTaskFolders is required',
      'jobs/upload: .folder is unknown',
      'jobs/upload: .stamps is unknown',
      'jobs/upload: .produced is unknown',
    ],
    'The field is ignored, because 0.5.0 has removed its feature': [
      'CertificateClaims: <1>.admission is unknown',
      'SignedDocument: .services[].vacuum is unknown',
      'SignedDocument: .services[].fizzleSeconds is unknown',
    ],
  },
  '0.5.0': {
    'The field is always written. It is optional only for reading what 0.4.0 wrote': [
      'gateway/setup: .ports.own is required',
      'GatewayStatus: .setup.ports.own is required',
      'gateway mount response: .setup.ports.own is required',
      'gateway restore response: .setup.ports.own is required',
      'gateway install request: .setup.ports.own is required',
      'gateway replaceKeys response: .status.setup.ports.own is required',
      'GET /clusters/:id/overview response: .meshLinks is required',
      'GET /cluster-overviews response: .items[].meshLinks is required',
    ],
  },
}
