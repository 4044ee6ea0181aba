/**
 * A cluster of three nodes that keeps working when one is killed. Each node is a process that
 * offers the same function, and together they replicate a shared setting.
 *
 *     node examples/three-nodes.ts [PORT PORT PORT]
 *
 * In your own project, import from 'mpreg'.
 */
import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { connectCluster } from '../src/client-node.ts'
import { createNode, settingsFromEnvironment } from '../src/index.ts'

interface Functions {
  /** Returns the name of the node that ran the call. */
  whoami(): string
}

const NAMES = ['oak', 'elm', 'ash']
const ports = process.argv.length > 2 ? process.argv.slice(2) : ['7401', '7402', '7403']
const urls = ports.map((port) => `ws://127.0.0.1:${port}`)

if (process.send === undefined) await demonstrate()
else await runNode()

/** The main function of each of the three child processes. */
async function runNode(): Promise<void> {
  const node = await createNode({
    ...settingsFromEnvironment(),
    coordinationMembers: urls,
    monitoringEnabled: false,
    logLevel: 'CRITICAL',
  })
  node.register('whoami', () => node.settings.name)
  await node.start()
  process.once('disconnect', () => process.exit())
  process.send?.('started')
}

async function startNode(name: string, folder: string): Promise<ChildProcess> {
  const env = {
    ...process.env,
    MPREG_NAME: name,
    MPREG_PORT: ports[NAMES.indexOf(name)],
    MPREG_PERSISTENCE_CONFIG__MODE: 'sqlite',
    MPREG_PERSISTENCE_CONFIG__DATA_DIR: path.join(folder, name),
  }
  const child = fork(import.meta.filename, ports, { env })
  await new Promise((resolve, reject) => {
    child.once('message', resolve)
    child.once('exit', () => reject(new Error(`${name} did not start: is its port free?`)))
  })
  return child
}

async function kill(child: ChildProcess | undefined): Promise<void> {
  if (child?.kill('SIGKILL')) await once(child, 'exit')
}

async function demonstrate(): Promise<void> {
  const folder = mkdtempSync(path.join(tmpdir(), 'mpreg-three-nodes-'))
  const nodes = new Map<string, ChildProcess>()
  const start = async (name: string) => nodes.set(name, await startNode(name, folder))
  await Promise.all(NAMES.map(start))
  const client = await connectCluster<Functions>({ seeds: urls })

  // `idempotent` allows the client to retry a call on another node if the first node dies during
  // the call.
  const whoami = () => client.callWith({ idempotent: true }, 'whoami')
  await client.coordination.set('shop/limit', 100)
  const victim = await whoami()
  console.log(`${victim} answers, and shop/limit is 100`)

  const calls = Array.from({ length: 100 }, whoami)
  await kill(nodes.get(victim))
  console.log(
    `${victim} is killed under ${(await Promise.all(calls)).length} calls, and none fails`,
  )
  console.log(`${await whoami()} answers`)
  await client.coordination.set('shop/limit', 200)
  console.log('two nodes are a majority, and set shop/limit to 200')

  // Restart the first victim and kill a second node, so that a majority requires the restarted
  // node.
  await start(victim)
  const second = NAMES.find((name) => name !== victim) as string
  await kill(nodes.get(second))
  const limit = await client.coordination.get<number>('shop/limit')
  console.log(`${victim} is back, ${second} is killed, and shop/limit is ${limit?.value}`)

  await client.close()
  await Promise.all([...nodes.values()].map(kill))
  rmSync(folder, { recursive: true })
}
