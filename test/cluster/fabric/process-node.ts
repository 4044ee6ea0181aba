/**
 * Runs one node in its own process, for tests that kill, freeze or partition processes. The first
 * argument holds the settings as JSON, and the parent receives `{ url, monitoringUrl }` once the
 * node is up. The parent queries the node over IPC, so it does not need to reach the node over the
 * network.
 */
import { flushCompileCache } from 'node:module'
import { createNode, type SettingsInput } from '../../../src/node/app/index.ts'

/** A request from the parent process. `name` is the namespace or function that it refers to. */
export interface Question {
  readonly id: number
  readonly ask: 'peers' | 'functions' | 'call'
  readonly name?: string
}

const node = await createNode({
  monitoringEnabled: false,
  logLevel: 'ERROR',
  ...(JSON.parse(process.argv[2] ?? '{}') as SettingsInput),
})
node.register(`own.${node.settings.name}`, () => node.settings.name)
node.register('shared', () => node.settings.name)
node.register(`links.${node.settings.name}`, () => node.snapshot().fabric?.peers.links.peers)
node.register('compute', (ms: number) => {
  for (const endMs = performance.now() + ms; performance.now() < endMs;);
})
await node.start()
// Flush now. A process that is killed would otherwise write nothing to the compile cache, and the
// next one would start just as slowly.
flushCompileCache()
process.once(
  'SIGTERM',
  () =>
    void node.stop().then(() => {
      if (process.connected) process.disconnect?.()
    }),
)
process.once('disconnect', () => process.exit(0))
process.on('message', (question: Question) => {
  answer(question).then(
    (value) => process.send?.({ id: question.id, value }),
    (error: Error) => process.send?.({ id: question.id, error: error.message }),
  )
})
process.send?.({ url: node.url, monitoringUrl: node.monitoringUrl })

async function answer({ ask, name = '' }: Question): Promise<unknown> {
  switch (ask) {
    case 'peers':
      return node.listPeers().map(({ url }) => url)
    case 'functions':
      return ((await node.call('rpc_list', { namespace: name, limit: 2000 })) as { items: unknown })
        .items
    case 'call':
      return node.call(name)
  }
}
