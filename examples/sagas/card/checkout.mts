/** One order in a process of its own, which can be killed: `checkout.mts KEY ITEM`. */

import { connect } from "nemcon";
import { order } from "./shop.mts";

const [key, item] = process.argv.slice(2);
const client = connect();
console.log((await order(client, key, item)).kind);
client.close();
