/** An application whose module is loaded again after each edit. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer as createHttpServer } from 'node:http'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { createServer } from 'vite'
import { describe, expect, it, onTestFinished } from 'vitest'
import { createNode, hotNode, type Node } from '../../../src/index.ts'
import { reachableBytes } from '../../support/reachable-bytes.ts'

const create = () => createNode({ port: 0, monitoringEnabled: false, logLevel: 'CRITICAL' })

function processListeners(): Record<string, number> {
  return Object.fromEntries(
    process.eventNames().map((name) => [String(name), process.listenerCount(name)]),
  )
}

/** Waits until the objects are collected, and returns how many are still reachable. */
function reachable(references: readonly WeakRef<object>[]) {
  return expect.poll(() => {
    reachableBytes()
    return references.filter((reference) => reference.deref() !== undefined).length
  })
}

describe('hot reloading', () => {
  it('replaces what a library has registered through the untyped node', async () => {
    for (const version of [1, 2]) {
      const node = await hotNode('untyped', create)
      onTestFinished(() => node.stop())
      node.untyped.register('version', () => version)
      expect(await node.call('version')).toBe(version)
    }
  })

  it("runs the edited code for calls and jobs, in Vite's server", async () => {
    const folder = mkdtempSync(path.join(tmpdir(), 'mpreg-hot-'))
    onTestFinished(() => rmSync(folder, { recursive: true, force: true }))
    const vite = await createServer({
      root: folder,
      configFile: false,
      logLevel: 'silent',
      server: { middlewareMode: true, ws: false, watch: null },
      optimizeDeps: { noDiscovery: true },
    })
    onTestFinished(() => vite.close())
    Object.assign(globalThis, { shopOfTest: () => hotNode('vite', create) })
    onTestFinished(() => void Reflect.deleteProperty(globalThis, 'shopOfTest'))
    async function edit(version: number): Promise<Node> {
      const source = `export const node = await shopOfTest()
        node.register('version', () => ${version})
        node.consume('orders', () => ${version})
        await node.declareQueue('orders')`
      writeFileSync(path.join(folder, 'shop.js'), source)
      vite.moduleGraph.invalidateAll()
      return (await vite.ssrLoadModule('/shop.js')).node
    }
    const first = await edit(1)
    onTestFinished(() => first.stop())
    expect(await (await first.submit('orders', 0)).result()).toBe(1)
    expect((await edit(2)).url).toBe(first.url)
    expect(await first.call('version')).toBe(2)
    for (const no of [1, 2, 3, 4]) expect(await (await first.submit('orders', no)).result()).toBe(2)
  })

  it('leaves no handler, listener or memory of fifty earlier versions', async () => {
    const server = createHttpServer()
    const ran: string[] = []
    const versions: WeakRef<object>[] = []
    async function load(no: number) {
      const node = await hotNode('fifty', create)
      const version = { no, note: (what: string) => void ran.push(`${what} ${version.no}`) }
      versions.push(new WeakRef(version))
      node.register('version', () => version.note('call'))
      node.consume('orders', () => version.note('job'))
      node.consumeBatch('batches', () => version.note('batch'))
      node.subscribe('news', () => version.note('event'))
      node.use({ before: ({ fun }) => void (fun === 'version' && version.note('middleware')) })
      node.attach(server)
      await node.watchPresence('room', () => version.no)
      for (const queue of ['orders', 'batches']) await node.declareQueue(queue)
      return node
    }
    let node = await load(0)
    onTestFinished(() => node.stop())
    const listeners = processListeners()
    const serverListeners = server.listenerCount('listening')
    for (let no = 1; no <= 50; no++) node = await load(no)
    await node.call('version')
    node.publish('news', null)
    await (await node.submit('orders', null)).result()
    await node.send('batches', null)
    await expect
      .poll(() => ran.toSorted())
      .toEqual(['batch 50', 'call 50', 'event 50', 'job 50', 'middleware 50'])
    expect(processListeners()).toEqual(listeners)
    expect(server.listenerCount('listening')).toBe(serverListeners)
    await reachable(versions).toBe(1)
  })

  it('creates one node for modules that load at the same time, and keeps the later handlers', async () => {
    const [first, second] = await Promise.all([hotNode('two', create), hotNode('two', create)])
    onTestFinished(() => second.stop())
    second.register('version', () => 2)
    first.register('version', () => 1)
    expect(await first.call('version')).toBe(2)
  })

  it('replaces only the scope of that name, even if a clean-up throws', async () => {
    const node = await hotNode('scopes', create)
    onTestFinished(() => node.stop())
    node.register('price', () => 'old', { version: '2.0.0' })
    const mails = node.scope('mails')
    mails.register('price', () => 'of mails')
    mails.onReplace(() => Promise.reject(new Error('broken')))
    node.scope('mails')
    expect(await node.call('price')).toBe('old')
    await expect(node.callWith({ versionConstraint: '<2' }, 'price')).rejects.toThrow('price')
  })

  it('creates a new node after a failure or a stop, and lets go of the stopped one', async () => {
    await expect(hotNode('again', () => Promise.reject(new Error('no')))).rejects.toThrow('no')
    const nodes: WeakRef<object>[] = []
    async function cycle(): Promise<void> {
      const node = await hotNode('again', async () => {
        const created = await create()
        nodes.push(new WeakRef(created))
        return created
      })
      node.stopOnSignals()
      await node.stop()
    }
    await cycle()
    const listeners = processListeners()
    for (let no = 0; no < 4; no++) await cycle()
    expect(processListeners()).toEqual(listeners)
    await reachable(nodes.slice(1)).toBe(1)
  })

  it('is named in the error for a function that is registered twice', async () => {
    const node = await create()
    node.register('price', () => 1)
    expect(() => node.register('price', () => 2)).toThrow('hotNode')
  })
})
