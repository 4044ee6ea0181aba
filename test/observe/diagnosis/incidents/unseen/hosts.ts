/** Incidents whose cause lies in the machines on which the replicas run. */
import { execFileSync } from 'node:child_process'
import { pbkdf2 } from 'node:crypto'
import { closeSync, openSync, rmSync, symlinkSync } from 'node:fs'
import { open, writeFile } from 'node:fs/promises'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { onReplicas, web } from '../causes/replicas.ts'
import { work } from '../harness/parts.ts'
import { allOf, continues, failing, someTook } from '../harness/provocation.ts'
import type { Incident, Role } from '../harness/scenario.ts'
import { ALERTS, FABRIC_AT_FAULT, listen, SLOW_OR_BLOCKED, visit } from './parts.ts'

async function serveUploads(role: Role): Promise<void> {
  const { default: express } = await import('express')
  const spool = join(role.folder, 'upload.tmp')
  if (role.name === 'app-2')
    role.onFault(() => {
      rmSync(spool, { force: true })
      symlinkSync('/dev/full', spool)
    })
  const app = express()
    .set('env', 'test')
    .post('/photos', express.json(), async (request, response) => {
      await writeFile(spool, JSON.stringify(request.body))
      response.json(await work(30))
    })
    .get('/albums/:id', async (_, response) => void response.json(await work(10)))
  await listen(createServer(app), role)
}

/**
 * The disk of app-2 is full, so the uploads that reach this replica fail with ENOSPC. At the same
 * time, a harmless crawler begins to ask all replicas for pages that do not exist.
 */
export const diskFull: Incident = {
  name: 'disk-full',
  file: import.meta.url,
  ...onReplicas({ started: (_, role) => serveUploads(role) }),
  programs: {
    visitors: {
      run(role) {
        role.repeat('uploads', 4, (no) => visit(role, 'POST /photos', { no }))
        role.repeat('albums', 2, (no) => visit(role, `GET /albums/${no}`))
        role.onFault(() => role.repeat('crawler', 3, (no) => visit(role, `GET /old/${no}.html`)))
      },
    },
  },
  provoked: allOf(failing('uploads', 0.2), continues('albums')),
  truth: {
    headline: ['app-2', /ENOSPC|no space|disk/i],
    symptoms: [/\/photos/, 'app-2', /\b404\b/, ...ALERTS],
    wrongCauses: [FABRIC_AT_FAULT],
  },
}

/** A named pipe stands for a file on a network share. Opening it blocks while it has no writer. */
function sharedFile({ folder }: Role): string {
  return join(folder, '..', 'attachment')
}

/**
 * A network share stalls for seconds at a time, and opening its files occupies all four threads of
 * libuv's pool. Logins wait for a thread to hash the password, although the event loop is idle.
 */
export const threadPoolTaken: Incident = {
  name: 'thread-pool-taken',
  file: import.meta.url,
  ...onReplicas({
    setUp(node, role) {
      node.register('attachment.download', async () => (await open(sharedFile(role))).close())
      node.register('user.login', async (user: number) => {
        await promisify(pbkdf2)('a password', `salt-${user}`, 2_000, 32, 'sha256')
      })
      node.register('folders.list', () => work(10))
    },
  }),
  programs: {
    'file-server': {
      run(role) {
        execFileSync('mkfifo', [sharedFile(role)])
        let writer = openSync(sharedFile(role), 'r+')
        role.onFault(async () => {
          for (;;) {
            closeSync(writer)
            await sleep(8_000)
            writer = openSync(sharedFile(role), 'r+')
            await sleep(500)
          }
        })
      },
    },
    'mail-web': web({ 'attachment.download': 4, 'user.login': 3, 'folders.list': 2 }),
  },
  provoked: someTook('user.login', 1_500),
  truth: {
    headline: [/thread.?pool|libuv|file.?system|attachment\.download/i, SLOW_OR_BLOCKED],
    symptoms: ['user.login', 'attachment.download', ...ALERTS],
    wrongCauses: [/event loop|processor|\bCPU\b|postgres/i, FABRIC_AT_FAULT],
  },
}
