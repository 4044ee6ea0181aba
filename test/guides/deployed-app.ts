/** An application that the script of the deploy guide rolls out, on real sockets. */
import { chmodSync, mkdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import path from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { onTestFinished } from 'vitest'
import { root } from '../../scripts/bootstrap.mjs'
import { createNode, type Node } from '../../src/index.ts'
import { freePorts } from '../../src/tools/testing/index.ts'
import { PageProject } from './page-project.ts'

const WORKER = `import { createNode } from '${new URL('../../src/index.ts', import.meta.url)}'
const node = await createNode({})
node.workflow('fulfil', (run) => run.step('pack', () => 1))
await node.start()
`

/**
 * Starts release `r1`. Release `absent` never comes up, and half of the calls of `failing` fail.
 * @param perSecond The calls that the application gets.
 */
export async function deployedApp(perSecond: number) {
  const project = await PageProject.open('docs/deploy/releases.md', [])
  const [controlPort, ...ports] = (await freePorts(3)) as [number, number, number]
  const urls = ports.map((port) => `ws://127.0.0.1:${port}`)
  const rolledOut: string[] = []
  let running: Node | undefined
  let starts = 0

  async function rollOut(release: string): Promise<void> {
    rolledOut.push(release)
    if (release === 'absent') return
    const old = running
    const settings = { host: '127.0.0.1', port: ports[starts++ % 2] as number, release }
    const node = await createNode({
      ...{ ...settings, name: `app-${starts}`, peers: old === undefined ? [] : [old.url] },
      ...{ monitoringEnabled: true, enableDefaultQueue: true, logLevel: 'CRITICAL' },
    })
    node.register('price', (no: number) => {
      if (release === 'failing' && no % 2 === 0) throw new Error('no such currency')
    })
    await node.start()
    await node.workflow('fulfil', (run) => run.step('pack', () => 1)).ready
    // The old node can hand its history over once it knows the new one.
    while (old !== undefined && !knows(old, node)) await sleep(100)
    running = node
    await old?.stop()
  }

  await rollOut('r1')
  let no = 0
  const calls = setInterval(() => running?.call('price', no++).catch(() => {}), 1000 / perSecond)
  const control = createServer((request, response) => {
    void rollOut(request.url?.slice(1) ?? '').then(() => response.end())
  }).listen(controlPort, '127.0.0.1')
  onTestFinished(async () => {
    clearInterval(calls)
    control.close()
    await Promise.all([running?.stop(), project.close()])
  })

  const file = (name: string) => path.join(project.folder, name)
  const order = `node -e "fetch('http://127.0.0.1:${controlPort}/$1')"\n`
  writeFileSync(file('roll-out.sh'), `#!/bin/sh\n${order}`)
  chmodSync(file('roll-out.sh'), 0o755)
  mkdirSync(file('workflows'))
  // The worker and the command must be the same copy of the package, so both are the sources.
  rmSync(file('node_modules/mpreg'), { recursive: true })
  mkdirSync(file('node_modules/.bin'))
  symlinkSync(path.join(root, 'bin/mpreg'), file('node_modules/.bin/mpreg'))
  return {
    rolledOut,
    deploy(words: string, worker = WORKER) {
      writeFileSync(file('workflows/worker.ts'), worker)
      const variables = `MPREG_URL=${urls.join()} npm_config_offline=true`
      return project.start('sh', '-c', `${variables} sh deploy.sh ${words}`).finished
    },
  }
}

function knows(node: Node, other: Node): boolean {
  return (node.debugManagement()?.nodes() ?? []).some(({ node_id }) => node_id === other.url)
}
