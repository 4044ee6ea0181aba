/** Reduces the stack trace of an error to the frames that a kept trace shows. */
import { copiedText } from '../../base/index.ts'
import type { StoredError } from '../systems/stored-error.ts'

const FRAMES_MAX = 10
const FRAME_CHARACTERS_MAX = 200
const PLACE = /:\d+:\d+\)?$/
const RUNTIME = /[( ]node:|[\\/]node_modules[\\/]mpreg[\\/]/
const LIBRARY = /[\\/]node_modules[\\/]/
/** The folder of this file in the sources, or in a build. */
const OWN_FOLDER = /[\\/](?:src[\\/](?=core[\\/]wire[\\/])|parts[\\/](?=[\w-]{10,80}\.js:))/

let ownFolder: string | undefined

/**
 * Returns the frames of the innermost error that has any of the application's code. The frames of
 * its libraries stay, but not those of Node.js and MPREG.
 */
export function stackOf(error: StoredError | undefined): string[] | undefined {
  const stacks: string[][] = []
  for (let one = error; one !== undefined; one = one.cause)
    stacks.unshift(shownFrames(one.stack?.split('\n') ?? []))
  return (
    stacks.find((frames) => frames.some((frame) => !LIBRARY.test(frame))) ??
    stacks.find(({ length }) => length > 0)
  )
}

/** @param lines Those of a stack trace, without its message. */
export function shownFrames(lines: readonly string[]): string[] {
  // Libraries append the messages of causes, which may quote the application's values.
  const end = lines.findIndex((line) => !line.startsWith('    at '))
  return lines
    .slice(0, end < 0 ? undefined : end)
    .filter((line) => PLACE.test(line) && !RUNTIME.test(line) && !isOfCheckout(line))
    .slice(0, FRAMES_MAX)
    .map((line) => copiedText(line.trim().replace(/^at /, '').slice(-FRAME_CHARACTERS_MAX)))
}

/** Returns the first frame of the application's own code. */
export function callingLine(lines: readonly string[]): string | undefined {
  return shownFrames(lines.filter((line) => !LIBRARY.test(line)))[0]?.replace(/^async /, '')
}

/** A checkout of MPREG is not in `node_modules`. Its tools, such as the tour, are applications. */
function isOfCheckout(line: string): boolean {
  ownFolder ??= folderOfSources()
  const at = ownFolder === '' ? -1 : line.indexOf(ownFolder)
  return at >= 0 && !line.startsWith('tools', at + ownFolder.length)
}

function folderOfSources(): string {
  // biome-ignore lint/suspicious/useErrorMessage: the preload would report it as a route's error
  const [, frame = ''] = String(new Error().stack).split('\n')
  const found = OWN_FOLDER.exec(frame)
  return found === null ? '' : frame.slice(frame.indexOf('(') + 1, found.index + found[0].length)
}
