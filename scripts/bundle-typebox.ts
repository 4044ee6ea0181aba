/**
 * Bundles TypeBox, the schema library, into a single file for use in a checkout. Run it with `node
 * scripts/bundle-typebox.ts`.
 *
 * The published library has 709 modules, which take 230 ms and 31 MB to load when a node starts.
 * Bundled and tree-shaken, it takes 31 ms and 6 MB.
 */
import { renameSync } from 'node:fs'
import path from 'node:path'
import { pathToFileURL } from 'node:url'
import { rolldown } from 'rolldown'
import { root, typeboxFile } from './bootstrap.mjs'

async function bundleTypebox(file: string): Promise<void> {
  const entry = path.join(path.dirname(file), 'typebox.entry.js')
  const bundle = await rolldown({
    input: entry,
    platform: 'node',
    plugins: [
      {
        name: 'entry',
        resolveId: (id) => (id === entry ? id : undefined),
        load: (id) =>
          id === entry
            ? "export { Type } from 'typebox'\nexport { Compile } from 'typebox/compile'\n"
            : undefined,
      },
    ],
    resolve: { modules: [path.join(root, 'node_modules')] },
  })
  // Write to a temporary file and rename it, so that a process that starts in the meantime never
  // sees a partial bundle.
  const unfinished = `${file}.${process.pid}`
  await bundle.write({ file: unfinished, format: 'esm' })
  renameSync(unfinished, file)
}

if (process.argv[1] && import.meta.url === pathToFileURL(process.argv[1]).href)
  await bundleTypebox(typeboxFile)
