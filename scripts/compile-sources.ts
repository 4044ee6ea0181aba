/**
 * Warms the Node.js compile cache with the sources and the tests before the test workers start. A
 * process only writes that cache when it exits, so without this step every worker would compile the
 * type stripper and then strip the same two thousand files.
 */
import { globSync } from 'node:fs'
import path from 'node:path'
import { pathToFileURL } from 'node:url'
import { root } from './bootstrap.mjs'

/**
 * The timeout for this script, which may hang if the sources have a bug. The tests will report the
 * bug.
 */
const LIMIT_MS = 60_000

setTimeout(() => process.exit(1), LIMIT_MS).unref()
await compileAll()
await runNodes()

/**
 * Compiles every module without running it. The modules are imported after one that throws, so they
 * are linked but never evaluated.
 */
async function compileAll(): Promise<void> {
  const files = globSync('{src,test}/**/*.ts', {
    cwd: root,
    exclude: ['**/*.{long.test,d}.ts'],
  })
  const urls = files.map((file) => pathToFileURL(path.join(root, file)).href)
  const imports = [asUrl('throw 0'), ...urls].map((url) => `import ${JSON.stringify(url)}`)
  await import(asUrl(imports.join('\n'))).catch((error) => {
    if (error !== 0) throw error
  })
}

/**
 * Runs two nodes briefly. The cache also stores the functions that have been executed, so this adds
 * the ones that most tests need.
 */
async function runNodes(): Promise<void> {
  const { connect, createNode } = await import('../src/index.ts')
  const settings = { port: 0, monitoringPort: 0, logLevel: 'ERROR' } as const
  const first = await createNode({ ...settings, enableDefaultQueue: true })
  await first.start()
  const second = await createNode({ ...settings, peers: [first.url] })
  await second.start()
  const client = await connect(second.url)
  await client.call('list_peers')
  await fetch(`${first.monitoringUrl}/health`)
  await client.close()
  await Promise.all([first.stop(), second.stop()])
}

function asUrl(code: string): string {
  return `data:text/javascript,${encodeURIComponent(code)}`
}
