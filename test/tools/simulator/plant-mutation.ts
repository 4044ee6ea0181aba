/**
 * Preload this file to load the sources with the bug in `PLANTED_MUTATION` applied. The source file
 * on disk is not modified.
 */
import { registerHooks } from 'node:module'
import type { Mutation } from './mutations.ts'

const { file, original, planted } = JSON.parse(process.env.PLANTED_MUTATION as string) as Mutation
const mutated = new URL(`../../../${file}`, import.meta.url).href

registerHooks({
  load(url, context, next) {
    const loaded = next(url, context)
    return url === mutated
      ? { ...loaded, source: `${loaded.source}`.replace(original, () => planted) }
      : loaded
  },
})
