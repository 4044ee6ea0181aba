/** Finds the processes of this machine that run under `mpreg/register`. */
import path from 'node:path'
import { type WatchNote, watchNotes } from '../../../core/files/index.ts'
import { printable } from '../output/lines.ts'
import { notice } from '../output/remark.ts'

const LISTED_MAX = 8

/**
 * Returns the monitoring URL of the newest such process. A launcher is older than its application.
 * @param place With `project`, only processes that run in the working directory or above it count.
 */
export function watchedService(place: 'project' | 'machine'): string | undefined {
  const notes = watchNotes()
  const chosen = notes.find((note) => place === 'machine' || isInProject(note))
  if (chosen === undefined) return undefined
  const others = notes.filter((note) => note !== chosen).slice(0, LISTED_MAX)
  const listed = others.map((note) => `${nameOf(note)} with --url ${printable(note.url)}`)
  if (others.length > 0) notice(`This is ${nameOf(chosen)}. Ask ${listed.join(', or ')}.`)
  return chosen.url
}

/** Returns the token that a watched process has left for its user. It is only for that address. */
export function watchedToken(urls: string | readonly string[] = []): string | undefined {
  const [url, ...others] = [urls].flat()
  if (url === undefined || others.length > 0) return undefined
  return watchNotes().find((note) => note.url === url || `${note.url}/` === url)?.token
}

function isInProject({ folder }: WatchNote): boolean {
  return `${process.cwd()}${path.sep}`.startsWith(`${folder}${path.sep}`)
}

function nameOf({ pid, program }: WatchNote): string {
  return printable(`${program} (pid ${pid})`)
}
