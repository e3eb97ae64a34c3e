"""The diagnoses of a key/value service. `order` lists them."""
