/** Computes the layout in a web worker, so that the page stays responsive. */
import { type Fabric, layOut } from './layout.ts'

addEventListener('message', ({ data }: MessageEvent<Fabric>) => postMessage(layOut(data)))
