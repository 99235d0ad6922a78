// A user who is not root gets missing servers in the data folder. Importing this module lets tests and benchmarks find them.
import { withUnpacked } from '../../local/unpack.ts';
import { dataFolder } from '../../runtime/data-folder.ts';

Object.assign(process.env, await withUnpacked(process.env, dataFolder({})));
