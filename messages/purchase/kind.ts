// This kind has moved. Re-exported for clones that edited messages/kinds.ts before release 1.1.0.
export { purchase } from '../../demo/kinds/purchase/kind.ts';
