import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { onTestFinished } from 'vitest'
import { root } from '../../scripts/bootstrap.mjs'
import { connect } from '../../src/client-node.ts'
import { freePorts } from '../../src/tools/testing/index.ts'
import { startCommand } from '../support/run-mpreg.ts'

/** Runs the start.sh of an example on a free port, and waits for its three replicas. */
export async function startReplicas(example: string, env: Record<string, string>) {
  const folder = mkdtempSync(path.join(tmpdir(), `mpreg-${example}-`))
  const [port] = await freePorts(1)
  const service = startCommand('sh', [path.join(root, 'examples', example, 'start.sh')], {
    cwd: folder,
    env: { DATABASE_URL: '', PORT: `${port}`, ...env },
  })
  onTestFinished(async ({ task }) => {
    if (task.result?.state === 'fail') console.error(service.stdout, service.stderr)
    service.process.kill('SIGTERM')
    await service.finished
    rmSync(folder, { recursive: true, force: true })
  })
  await service.printed(/(is ready.*){3}/s)
  return {
    url: `http://127.0.0.1:${port}`,
    supervisor: service.process,
    /** Returns the ids of all processes that have become ready, including those that have ended. */
    pids: () =>
      [...service.stdout.matchAll(/process (\d+) is ready at http/g)].map(([, pid]) => Number(pid)),
    /** Returns the contents of the files in one folder of the example's state. */
    files(name: string): string[] {
      const place = path.join(folder, `${example}-state`, name)
      return readdirSync(place).map((file) => readFileSync(path.join(place, file), 'utf8'))
    },
  }
}

export async function connectAs(url: string, user: string) {
  const authToken = await (await fetch(`${url}/login/${user}`, { method: 'POST' })).json()
  return connect({ url: `ws${url.slice(4)}/mpreg`, authToken: String(authToken) })
}
