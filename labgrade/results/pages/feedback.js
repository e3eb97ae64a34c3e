"use strict";
// Gives the links of each picture an address. The address is valid as long as this page stays open.

for (const picture of document.querySelectorAll("[data-picture]")) {
  const address = URL.createObjectURL(new Blob([picture.dataset.picture], { type: "text/html" }));
  for (const link of picture.querySelectorAll("a")) link.href = address;
}
