import type { Stage } from './stage.ts'

export async function showFederation(stage: Stage): Promise<void> {
  const allowing = (other: string) => ({
    federationConfig: {
      federationMode: 'explicit_bridging' as const,
      explicitBridges: [{ remoteClusterId: other }],
    },
  })
  const beta = await stage.node({ clusterId: 'beta', ...allowing('alpha') }, (own) =>
    own.register('where', () => 'beta'),
  )
  const alpha = await stage.node({ clusterId: 'alpha', peers: [beta.url], ...allowing('beta') })
  const client = await stage.client(alpha)
  const answer = await stage.until(
    'the function known',
    () => client.call('where').catch(() => undefined),
    (found) => found !== undefined,
  )
  stage.shows('where(), asked in alpha', answer, 'beta')
}
