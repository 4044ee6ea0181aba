/**
 * Applies the comparison of types to the package: its entry points, and what they do not promise.
 */
import { readFileSync } from 'node:fs'
import path from 'node:path'
import type { CompiledProject, ModulePair } from './compiled-project.ts'
import type { Release } from './releases.ts'

/**
 * These are a node's own engines and stores, whose types are not exported. A pattern matches the
 * path or the name of a type.
 */
const INTERNALS = [
  // They serve only internal members.
  /\.debugManagement\(\)$/,
  /\.openStorage\(\)$/,
  /\.announcedBy\(catalog\)$/,
  // A queue contains classes with private fields, so it has no doubles.
  /^Queue$/,
]

const ACCEPTED = [
  // Each release adds a value of `defaults`, such as '0.8', which is how it avoids other breaks.
  // Programs pass the value. Only one that reads it back into a narrower type notices.
  /(\.defaults|createTestFabric\(\)) can now be "\d+\.\d+"( & \w+)?$/,
  // `Api` only constrains type arguments, so no program has a value of this type.
  /: Api can now be /,
  // A custom system names the faults that it knows to the doctor, and receives none here.
  /\.doctor\.examine\(\)\.(causes|parts\.effect) can now be /,
  // A custom system gets refusals of these kinds only if it asks for them.
  /\.refusals(\(kinds\)|\.of\(\)\.kind|\.(of|record)\(kind\)) can now be "(delivery|own_route|send|sync)"$/,
  // Only the package calls the checks of a contract, whose type is not exported.
  /\.createChecks\(\)\.\w+ is gone$/,
]

/** Pairs each entry point in a release's manifest with its later form. */
export function entryPoints({ folder }: Release, later: (name: string) => string): ModulePair[] {
  const { exports } = JSON.parse(readFileSync(path.join(folder, 'package.json'), 'utf8'))
  const names = new Set(JSON.stringify(exports).match(/(?<=dist\/)[\w-]+(?=\.d\.ts)/g))
  return [...names].map((name) => ({ name, old: `${folder}/dist/${name}.js`, now: later(name) }))
}

export function typeBreaks(
  project: CompiledProject,
  release: Release,
  entries: readonly ModulePair[],
) {
  const unused = new Set(INTERNALS)
  const { changes, typesCount } = project.compare(entries, {
    isOurs: (file) => file.includes(path.basename(release.folder)),
    isInternal(name) {
      const found = INTERNALS.find((one) => one.test(name))
      if (found !== undefined) unused.delete(found)
      return found !== undefined
    },
  })
  const breaks = changes.filter((change) => !ACCEPTED.some((one) => one.test(change)))
  return { breaks, typesCount, unusedExemptions: [...unused] }
}
