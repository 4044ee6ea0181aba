// A node that loads its monitoring late, polls a list of nodes, and gets a new certificate.
import { renameSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'

const { files, sources } = JSON.parse(process.argv[2])
const { createNode } = await import(`${sources}index.ts`)
const { CERTIFICATE_POLL_MS } = await import(`${sources}core/transport/security/tls.ts`)
const settings = { host: '127.0.0.1', port: 0, logLevel: 'CRITICAL' }
const backends = [{ protocol: 'static_config', configPath: 'nodes.json', discoveryInterval: 2 }]
const node = await createNode({ ...settings, ...files, autoDiscovery: { backends } })
globalThis.spans.length = 0
await node.start()
const started = globalThis.spans.splice(0)
for (const file of Object.values(files)) renameSync(`${file}.new`, file)
globalThis.spans.length = 0
await sleep(CERTIFICATE_POLL_MS + 5_000)
process.send([...started, ...globalThis.spans])
