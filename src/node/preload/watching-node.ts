/** Starts the node that watches a process, and tells the user and the command line where it is. */
import { disabledPatches, onProcessEnd, patchSwitchWarnings } from '../../core/base/index.ts'
import { leaveWatchNote } from '../../core/files/index.ts'
import { ownProgram } from '../../core/platform/program-name.ts'
import { createOperatedNode } from '../app/index.ts'
import type { ApplicationServers } from './application-servers.ts'
import { createBackground } from './background.ts'
import { say, writeLine } from './say.ts'
import { watchSettings } from './watch-settings.ts'

interface Watched {
  readonly isChild: boolean
  readonly servers: ApplicationServers
}

/** @throws {Error} If a setting is invalid or a port is taken. Nothing is left running then. */
export async function startWatchingNode({ isChild, servers }: Watched) {
  const program = ownProgram().program ?? 'node'
  const { environment, isLogged, remarks, token } = watchSettings(process.env, { isChild, program })
  const node = await createOperatedNode(
    { environment },
    { background: createBackground(servers), logSink: isLogged ? writeLine : () => true },
  )
  await node.start()
  const url = node.monitoringUrl as string
  const note = { pid: process.pid, program, folder: process.cwd(), url, token }
  const removeNote = leaveWatchNote({ ...note, listens: false })
  void servers.first.then(() => {
    if (node.state === 'running') leaveWatchNote({ ...note, listens: true })
  })
  const stopListening = onProcessEnd('exit', removeNote)
  const parent = isChild ? `, a child of ${process.ppid} with a dashboard of its own` : ''
  const watching = `watching ${program} (pid ${process.pid}${parent}). The dashboard is at ${url}/ui/`
  say([watching, ...remarks, ...patchRemarks()].join(' - '))
  return {
    async stop(): Promise<void> {
      if (node.state !== 'running') return
      say(`the application starts its own node, which takes over from ${url}`)
      stopListening()
      removeNote()
      await node.stop()
    },
  }
}

function patchRemarks(): string[] {
  const warnings = patchSwitchWarnings()
  if (warnings.length > 0 || disabledPatches().length === 0) return warnings
  return [`it misses what these disabled patches would measure: ${disabledPatches().join(', ')}`]
}
