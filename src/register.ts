/**
 * Watches an application without a change to its code. See docs/operate/watch.md.
 *
 * ```sh
 * node --import mpreg/register app.js
 * ```
 */
import { preload } from './node/preload/index.ts'

// The build removes this `await` for `--require`, where the application starts first.
await preload()
