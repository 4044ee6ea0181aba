/**
 * Bundles an application with an embedded node into one file, and runs it in a directory without
 * any packages.
 */
import { execFile } from 'node:child_process'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { promisify } from 'node:util'
import { rolldown } from 'rolldown'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { root } from '../../../scripts/bootstrap.mjs'

const { version } = JSON.parse(readFileSync(path.join(root, 'package.json'), 'utf8')) as {
  version: string
}

const program = `
import { connect, createNode } from ${JSON.stringify(path.join(root, 'src', 'index.ts'))}

async function main() {
  const node = await createNode({ port: 0, monitoringPort: 0, enableDefaultQueue: true, logLevel: 'ERROR' })
  node.register('add', (a, b) => a + b)
  const said = {}
  try {
    node.register('render', { module: '/render.js', export: 'render' })
  } catch (error) {
    said.refused = error.message
  }
  await node.start()
  const client = await connect(node.url)
  said.sum = await client.call('add', 40, 2)
  said.peers = await client.call('list_peers')
  said.services = (await client.call('dns_list')).items
  said.route = node.explainRoute('bergen').selected
  for (const page of ['/health', '/openapi.json', '/metrics/prometheus']) {
    const answer = await fetch(node.monitoringUrl + page)
    said[page] = answer.status
    said.version ??= /version="([^"]*)"/.exec(await answer.text())?.[1]
  }
  await client.close()
  await node.stop()
  console.log(JSON.stringify(said))
}
main()
`

describe('an application bundled into one file', () => {
  let folder: string
  beforeAll(() => {
    folder = mkdtempSync(path.join(tmpdir(), 'mpreg-bundle-'))
    writeFileSync(path.join(folder, 'program.ts'), program)
    mkdirSync(path.join(folder, 'far', 'away'), { recursive: true })
  })
  afterAll(() => rmSync(folder, { recursive: true, force: true }))

  it.for([
    ['ES module', 'esm', 'program.mjs'],
    ['CommonJS', 'cjs', 'program.cjs'],
  ] as const)(
    'runs its node, and explains what a bundle cannot do: %s',
    async ([, format, name]) => {
      const file = path.join(folder, 'far', 'away', name)
      const build = await rolldown({
        input: path.join(folder, 'program.ts'),
        platform: 'node',
        logLevel: 'silent',
      })
      await build.write({ file, format, codeSplitting: false })
      await build.close()
      const { stdout } = await promisify(execFile)(process.execPath, [file])
      expect(JSON.parse(stdout)).toEqual({
        refused: expect.stringContaining("leave 'mpreg' out of it"),
        sum: 42,
        peers: [],
        services: [],
        route: null,
        version,
        '/health': 200,
        '/openapi.json': 200,
        '/metrics/prometheus': 200,
      })
    },
  )
})
