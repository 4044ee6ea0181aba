/** Runs the checks of Bun and Deno with their full counts. */
import { beforeAll } from 'vitest'
import { type PackedProject, packCheckout } from '../packed.ts'
import { describeRuntimes } from './runtime-checks.ts'

let project: PackedProject
beforeAll(() => {
  project = packCheckout()
  return () => project.remove()
}, 600_000)

describeRuntimes(() => project.folder, { kills: 30, programs: 500 })
