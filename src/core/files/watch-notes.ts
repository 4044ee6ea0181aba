/**
 * The notes with which processes under `mpreg/register` tell the command line where their
 * dashboards are. Each user has a folder of them among the temporary files.
 */
import { lstatSync, mkdirSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import type { Cancel } from '../base/index.ts'
import { readTextFileSync } from './read-text-file.ts'
import { isProcessRunning, startOfProcess } from './running-process.ts'

export interface WatchNote {
  readonly pid: number
  readonly program: string
  /** The working directory of the process. */
  readonly folder: string
  /** The URL of its monitoring service. */
  readonly url: string
  /** Whether the application has opened a server. */
  readonly listens: boolean
  /** The token that the node has made up, if its settings have none. */
  readonly token?: string | undefined
}

/** Returns a function that removes the note. Without a writable folder, there is no note. */
export function leaveWatchNote(note: WatchNote): Cancel {
  const folder = notesFolder()
  const remove = (pid: number) => quietly(() => rmSync(path.join(folder, String(pid))))
  quietly(() => {
    mkdirSync(folder, { recursive: true, mode: 0o700 })
    // A process that a signal has ended could not remove its note.
    for (const pid of notedPids(folder)) if (!isProcessRunning(pid)) remove(pid)
    const text = JSON.stringify({ ...note, start: startOfProcess(note.pid) })
    const file = path.join(folder, String(note.pid))
    // A command may be reading the note that this one replaces.
    writeFileSync(`${file}.new`, text, { mode: 0o600 })
    renameSync(`${file}.new`, file)
  })
  return () => remove(note.pid)
}

/** Returns the notes of this user's running processes, the newest first. */
export function watchNotes(): WatchNote[] {
  const folder = notesFolder()
  const read = (pid: number) => {
    const file = path.join(folder, String(pid))
    const note = JSON.parse(readTextFileSync(file)) as WatchNote & { readonly start: string }
    // The pid of a process that has left its note behind may be in use again.
    return note.start === startOfProcess(pid) ? { note, ms: lstatSync(file).mtimeMs } : undefined
  }
  return (quietly(() => notedPids(folder)) ?? [])
    .flatMap((pid) => quietly(() => read(pid)) ?? [])
    .filter(({ note }) =>
      [note.folder, note.program, note.url].every((one) => typeof one === 'string'),
    )
    .sort((a, b) => b.ms - a.ms)
    .map(({ note }) => note)
}

function notesFolder(): string {
  return path.join(tmpdir(), `mpreg-watched-${process.geteuid?.() ?? 'user'}`)
}

/** @throws {Error} If the folder is another user's, whose notes could divert a command's token. */
function notedPids(folder: string): number[] {
  const found = lstatSync(folder)
  if (!found.isDirectory() || found.uid !== (process.geteuid?.() ?? found.uid))
    throw new Error(`${folder} is not a folder of this user`)
  return readdirSync(folder)
    .filter((name) => /^[1-9]\d*$/.test(name))
    .map(Number)
}

function quietly<T>(action: () => T): T | undefined {
  try {
    return action()
  } catch {
    return undefined
  }
}
